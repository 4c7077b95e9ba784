# Seed 25048. A driver that the guarantee of one GPU model covers evicts a borrower of another.
features: {"gangs": "volcano", "models": true}
steps:
- {"do": "Node", "name": "n0b", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "L4"}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "model": "H100"}
- {"do": "Node", "name": "n1b", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "model": "L4"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 6, "nvidia.com/gpu.model.H100": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6, "nvidia.com/gpu.model.H100": 3}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 4, "nvidia.com/gpu.model.H100": 2}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "plain", "model": "L4"}
- {"do": "Job", "name": "large", "team": "team-c", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "model": "H100"}
- {"do": "Job", "name": "j02", "team": "free", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 3, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "spark"}
- {"do": "Wait", "seconds": 3.0}
