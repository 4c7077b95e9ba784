# priority: j12-driver-0 waits for less important pods of its queue (at 1071.0 s)
features: {"quotas": "Volcano", "gangs": "volcano", "claims": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"cpu": 32}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 12}, "limit": {"cpu": 24}, "parent": "east"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 6, "priority": 9, "shape": "ray"}
- {"do": "Job", "name": "j12", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "priority": 5, "shape": "spark"}
- {"do": "Rest"}
