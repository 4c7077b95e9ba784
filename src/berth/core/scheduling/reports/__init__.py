"""The writes that tell users about waiting pods and about queues, and that no attempt sends."""
