"""The pods that wait because of quotas. `OverQuota` is the one place that wakes them."""
