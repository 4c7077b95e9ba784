# victim priority: the youngest borrowed pod is the most important, on one node and between two.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 2}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 2}}
- {"do": "Job", "name": "low", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "high", "team": "team-a", "asked": {"cpu": 1}, "priority": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Node", "name": "n1", "offered": {"cpu": 1}}
- {"do": "Job", "name": "highest", "team": "team-a", "asked": {"cpu": 1}, "priority": 9, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "due", "team": "team-b", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Rest"}
