# held room: a hold that does not wait for a driver keeps its executors out
features: {"quotas": "Volcano", "gangs": "volcano", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "run_s": 20}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "large", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 10.0}
- {"do": "Job", "name": "etl", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "spark"}
- {"do": "Rest"}
