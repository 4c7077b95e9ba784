# Q2 not due: a driver that has lost its nomination to a guarantee may reclaim for its minResources again
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "H100"}
- {"do": "Node", "name": "n0b", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "L4"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "nvidia.com/gpu.model.H100": 1}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2, "nvidia.com/gpu.model.H100": 1}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 2}, "grace_s": 2, "shape": "deployment"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 1}, "size": 8}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "model": "L4"}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "spark"}
- {"do": "Rest"}
