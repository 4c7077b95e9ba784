# needless eviction: a due pod could reclaim on n1, but the room on n0 that is held for a gang of its own team is idle.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 1}}
- {"do": "Job", "name": "awaited", "team": "free", "asked": {"cpu": 2}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"cpu": 3}}
- {"do": "Wait", "seconds": 10.0}
- {"do": "Node", "name": "n1", "offered": {"cpu": 1}}
- {"do": "Job", "name": "borrower", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "due", "team": "team-b", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
