# age: Seed 22162. A job passes a head that waits for its turn, and the judge took the head's spare workers for its submitter.
features: {"quotas": "Volcano", "gangs": "volcano"}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 3}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 6}, "is_tainted": true}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 1}, "priority": 5, "shape": "spark"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "master"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5, "shape": "rayjob", "spare": 3}
- {"do": "Wait", "seconds": 1.0}
