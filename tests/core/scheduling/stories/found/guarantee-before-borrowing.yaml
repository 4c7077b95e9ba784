# fair order: one CPU becomes free, and both a borrowing team and a team within its guarantee wait for it.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 2}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 1}}
- {"do": "Job", "name": "first", "team": "free", "asked": {"cpu": 1}}
- {"do": "Job", "name": "second", "team": "free", "asked": {"cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "borrower", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "due", "team": "team-b", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Rest"}
- {"do": "End", "job": "first"}
- {"do": "Rest"}
