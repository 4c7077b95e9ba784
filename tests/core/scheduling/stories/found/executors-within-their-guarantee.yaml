# Q2 owned: j03-exec-0 evicts j05-exec-0, although the guarantee of team-b has room: {'nvidia.com/gpu': 7} (at 1000.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 7}}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "spark"}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "spark"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
