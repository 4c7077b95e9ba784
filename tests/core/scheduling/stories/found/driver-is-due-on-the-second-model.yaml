# Q2 not due: Seed 21826. A driver that is due on L4 evicts pods without a GPU, and the judge counted it on H100.
features: {"gangs": "volcano", "models": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "H100"}
- {"do": "Node", "name": "n0b", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "L4"}
- {"do": "Node", "name": "n1b", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "L4"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 6, "cpu": 14, "nvidia.com/gpu.model.H100": 3, "nvidia.com/gpu.model.L4": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 12, "cpu": 8, "nvidia.com/gpu.model.H100": 6, "nvidia.com/gpu.model.L4": 6}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 6, "cpu": 12, "nvidia.com/gpu.model.H100": 3, "nvidia.com/gpu.model.L4": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 2}, "size": 7}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}, "size": 2, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "H100"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6, "cpu": 10, "nvidia.com/gpu.model.H100": 3, "nvidia.com/gpu.model.L4": 3}}
- {"do": "Job", "name": "j09", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "spark"}
- {"do": "Job", "name": "j13", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "shape": "spark"}
- {"do": "Wait", "seconds": 0.1}
