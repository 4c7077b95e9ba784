"""The queues in which teams share the cluster: their guarantees and limits, and what their pods use."""
