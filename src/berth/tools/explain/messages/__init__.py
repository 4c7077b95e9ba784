"""Interprets what other components report in statuses and events: schedulers, kubelets, autoscalers and Kueue."""
