# age: equal gangs have failed at different times, and room for two of them becomes free.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 4}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 4}}
- {"do": "Job", "name": "first", "team": "team-a", "asked": {"cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 60.0}
- {"do": "Job", "name": "a", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 120.0}
- {"do": "Job", "name": "b", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 420.0}
- {"do": "Job", "name": "c", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 60.0}
- {"do": "Job", "name": "d", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 540.0}
- {"do": "End", "job": "first"}
- {"do": "Rest"}
