# needless eviction: a due pod could reclaim, but room that is held for a gang of its own team is idle.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 1}}
- {"do": "Job", "name": "borrower", "team": "team-a", "asked": {"cpu": 2}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "gang", "team": "team-b", "asked": {"cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 6.0}
- {"do": "Job", "name": "due", "team": "team-b", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
