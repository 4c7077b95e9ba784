"""Faults and mistakes of a pod or its cluster. Their remedies come before a new node or a smaller request."""
