# Q2 not due: minResources count for the model of the new members, and not of the terminating ones
features: {"gangs": "custom", "models": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "model": "H100"}
- {"do": "Node", "name": "n0b", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "model": "L4"}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "model": "H100"}
- {"do": "Node", "name": "n1b", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "model": "L4"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 14, "nvidia.com/gpu.model.H100": 2, "nvidia.com/gpu.model.L4": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 12, "cpu": 14, "nvidia.com/gpu.model.H100": 6, "nvidia.com/gpu.model.L4": 6}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "grace_s": 5, "shape": "deployment"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5, "model": "H100"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 3, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 1.0}
