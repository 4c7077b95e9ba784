# age: the older gang is larger, so that the younger does not sleep behind it. Its last failure is the later one.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 4}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 4}}
- {"do": "Job", "name": "first", "team": "team-a", "asked": {"cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 60.0}
- {"do": "Job", "name": "older", "team": "team-a", "asked": {"cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 200.0}
- {"do": "Job", "name": "younger", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 200.0}
- {"do": "End", "job": "first"}
- {"do": "Rest"}
