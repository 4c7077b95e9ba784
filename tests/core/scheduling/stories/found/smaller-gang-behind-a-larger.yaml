# Q4: room becomes free for the younger of two waiting gangs, but not for the older and larger one.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 4}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 4}}
- {"do": "Job", "name": "stays", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Job", "name": "ends", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "larger", "team": "team-a", "asked": {"cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "smaller", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3.0}
- {"do": "End", "job": "ends"}
- {"do": "Rest"}
