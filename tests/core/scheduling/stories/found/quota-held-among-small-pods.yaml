# held quota: a gang waits for its team's whole limit, and younger pods ask for each CPU that becomes free.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 3}, "limit": {"cpu": 3}}
- {"do": "Job", "name": "small-0", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "small-1", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "small-2", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "gang", "team": "team-a", "asked": {"cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 6.0}
- {"do": "End", "job": "small-0"}
- {"do": "Job", "name": "late", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "End", "job": "small-1"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "End", "job": "small-2"}
- {"do": "Rest"}
