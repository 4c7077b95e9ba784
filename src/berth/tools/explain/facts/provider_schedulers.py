"""The names that providers of managed clusters give their kube-scheduler's profiles."""

from typing import Final

WITH_DEFAULT_FILTERS: Final = ("gke.io/optimize-utilization-scheduler", "gke.io/default-scheduler")
