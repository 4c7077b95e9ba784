# budget: a pod evicts to stay within its limit, and only the older victim has no budget.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 2}, "limit": {"cpu": 2}}
- {"do": "Job", "name": "open", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "guarded", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain", "has_budget": true}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "urgent", "team": "team-a", "asked": {"cpu": 1}, "priority": 9, "shape": "plain"}
- {"do": "Rest"}
