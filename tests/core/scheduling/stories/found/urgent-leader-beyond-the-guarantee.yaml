# A leader whose minResources exceed the guarantee may evict less important pods of its queue.
features: {"gangs": "custom"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 5, "cpu": 9}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 5, "cpu": 9}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 7, "shape": "plain"}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 2000000000, "shape": "leader"}
- {"do": "Rest"}
