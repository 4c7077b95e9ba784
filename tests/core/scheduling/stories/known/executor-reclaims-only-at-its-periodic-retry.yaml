# late guarantee: Seed 84184. At a parent's limit, a guaranteed executor that follows its driver's reclaim waits five minutes.
features: {"quotas": "Volcano", "gangs": "volcano", "other_scheduler": true}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 6}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}, "is_tainted": true}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "is_tainted": true}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "is_tainted": true}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 9}, "limit": {"nvidia.com/gpu": 9}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 5}, "parent": "east"}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 6, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}, "shape": "spark"}
- {"do": "Rest"}
