"""Explains why a workload lacks pods, or keeps restarting them."""
