# Q2 not due: Seed 82105. A driver evicts borrowers although its job exceeds the guarantee of each GPU model.
features: {"quotas": "Volcano", "gangs": "volcano", "models": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "H100"}
- {"do": "Node", "name": "n0b", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "L4"}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}, "model": "H100"}
- {"do": "Node", "name": "n1b", "offered": {"nvidia.com/gpu": 4, "cpu": 16}, "model": "L4"}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "H100"}
- {"do": "Node", "name": "n2b", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "L4"}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 24, "cpu": 56, "nvidia.com/gpu.model.H100": 12, "nvidia.com/gpu.model.L4": 12}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 16, "cpu": 28, "nvidia.com/gpu.model.H100": 8, "nvidia.com/gpu.model.L4": 8}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 8, "cpu": 28, "nvidia.com/gpu.model.H100": 4, "nvidia.com/gpu.model.L4": 4}, "limit": {"nvidia.com/gpu": 8, "cpu": 30, "nvidia.com/gpu.model.L4": 4, "nvidia.com/gpu.model.H100": 4}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 5}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 8}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 8, "shape": "spark"}
- {"do": "Wait", "seconds": 0.1}
