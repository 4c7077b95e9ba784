"""The rules for teams: quotas, the fair order, reclaim, the backlog, holds, and the rules for autoscalers.

Start at `batch`. Queue, cache, framework and loop import nothing from here.
"""
