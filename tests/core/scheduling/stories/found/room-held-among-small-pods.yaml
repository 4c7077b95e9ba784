# held room: a gang waits for a whole node, and younger pods of both teams ask for each CPU that becomes free.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"cpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 0}}
- {"do": "Job", "name": "small-0", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "small-1", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "small-2", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "gang", "team": "team-a", "asked": {"cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 6.0}
- {"do": "End", "job": "small-0"}
- {"do": "Job", "name": "stranger", "team": "team-b", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "End", "job": "small-1"}
- {"do": "Job", "name": "late", "team": "team-a", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "later", "team": "team-b", "asked": {"cpu": 1}, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "End", "job": "small-2"}
- {"do": "Rest"}
