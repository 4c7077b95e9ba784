"""The policy of preemption among queues. `policy` has the rules."""
