# Both gangs wait for room. The younger is smaller, so it must not sleep behind the older.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Job", "name": "lasting", "team": "team-a", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "ending", "team": "team-a", "asked": {"nvidia.com/gpu": 2}}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "large", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 2.0}
- {"do": "End", "job": "ending"}
- {"do": "Wait", "seconds": 10.0}
