# Q4: room is held for a gang that would borrow, and another team asks for its guarantee.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 1}}
- {"do": "Job", "name": "small-0", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "small-1", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "small-2", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "gang", "team": "team-a", "asked": {"cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 6.0}
- {"do": "End", "job": "small-0"}
- {"do": "Job", "name": "due", "team": "team-b", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Rest"}
