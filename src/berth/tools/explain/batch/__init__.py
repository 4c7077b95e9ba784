"""Explains the waits of gangs and of jobs in tenant queues, and builds the lists of jobs and of queues."""
