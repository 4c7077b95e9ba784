# budget: the less important pod has a budget, so the one on the other node must go.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 2}}
- {"do": "Node", "name": "n1", "offered": {"cpu": 2}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 2}}
- {"do": "Job", "name": "open", "team": "team-a", "asked": {"cpu": 2}, "priority": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "guarded", "team": "team-a", "asked": {"cpu": 2}, "shape": "plain", "has_budget": true}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "due", "team": "team-b", "asked": {"cpu": 1}, "size": 2}
- {"do": "Rest"}
