"""Pod groups in the queue: their entries, when they get in, and what follows their attempts."""
