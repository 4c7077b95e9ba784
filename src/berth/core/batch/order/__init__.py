"""The order in which the queues of teams, and the namespaces in them, get free room."""
