"""Diagnoses one pod, by its state: `pending`, `bound`, or `by_status` if no dry run is possible.

The other modules describe the causes that several of these share.
"""
