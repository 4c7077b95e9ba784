features: {"quotas": "Volcano", "extender_ms": 200, "other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 10}, "limit": {"nvidia.com/gpu": 10}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}, "parent": "east"}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 10, "shape": "plain"}
- {"do": "Rest"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "ray"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 2000000000, "shape": "ray", "spare": 4}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j05", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "ray", "spare": 2}
- {"do": "Rest"}
