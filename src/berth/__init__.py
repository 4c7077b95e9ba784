"""Berth: a drop-in replacement for kube-scheduler, in Python."""

__version__ = "0.7.0"
