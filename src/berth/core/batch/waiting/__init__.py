"""The jobs that no queueing hint wakes: those over a limit, and those behind an older job."""
