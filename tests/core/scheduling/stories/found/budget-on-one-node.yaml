# budget: the youngest borrowed pod has a budget, and its neighbour has none.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 2}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 2}}
- {"do": "Job", "name": "open", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "guarded", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain", "has_budget": true}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "due", "team": "team-b", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Rest"}
