# kept out: the pods in a gang's way never end, so a small pod gets the free room after all.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Job", "name": "small-0", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "small-1", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "gang", "team": "team-a", "asked": {"cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 6.0}
- {"do": "Job", "name": "late", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 40.0}
- {"do": "Rest"}
