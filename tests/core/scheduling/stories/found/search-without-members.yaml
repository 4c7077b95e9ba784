# crash: the search for held quota got no members while their group waited for an extender
features: {"holds": true, "extender_ms": 1500, "models": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "model": "H100"}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "H100"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 10, "nvidia.com/gpu.model.H100": 5}, "limit": {"nvidia.com/gpu.model.H100": 7}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4, "priority": 9, "shape": "ray", "spare": 4}
- {"do": "Rest"}
