"""Attempts that wait for an extender or for time, and the time that each namespace may use."""
