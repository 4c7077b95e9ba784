# hard limit: only two racks together have room for the second gang.
features: {"places": ["b0/r0", "b0/r1"]}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 2}}
- {"do": "Node", "name": "n1", "offered": {"cpu": 2}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 4}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "gang", "team": "team-a", "asked": {"cpu": 1}, "size": 3, "within": "rack"}
- {"do": "Rest"}
