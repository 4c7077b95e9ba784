"""Decides for which waiting pods an autoscaler should add nodes."""
