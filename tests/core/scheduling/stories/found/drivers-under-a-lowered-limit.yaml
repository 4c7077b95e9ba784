# No stall: the lowered limit is enough for the executors of one driver, and they start once j0 has ended.
features: {"gangs": "volcano", "groups_for_all": true, "models": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}, "model": "H100"}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 8, "cpu": 16}, "model": "L4"}
- {"do": "Queue", "name": "team", "guarantee": {"nvidia.com/gpu": 4}, "limit": {"nvidia.com/gpu.model.H100": 4}}
- {"do": "Job", "name": "j0", "team": "team", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "spark", "model": "H100"}
- {"do": "Rest"}
- {"do": "Job", "name": "j1", "team": "team", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "shape": "spark", "spare": 2, "model": "H100"}
- {"do": "Job", "name": "j2", "team": "team", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "shape": "spark", "spare": 2, "model": "H100"}
- {"do": "Queue", "name": "team", "guarantee": {"nvidia.com/gpu": 2}, "limit": {"nvidia.com/gpu.model.H100": 2}}
- {"do": "Rest"}
- {"do": "End", "job": "j0"}
- {"do": "Rest"}
