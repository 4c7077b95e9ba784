# Q2 not due: j04-head-0, j04-worker-0, j04-worker-1 evicts j02-submitter-0, j02-worker-1, but team-b uses {'cpu': 3, 'nvidia.com/gpu': 1, 'nvidia.com/gpu.model.H100': 1} of {'nvidia.com/gpu.model.H100': 1, 'nvidia.com/gpu.model.L4': 1} (at 1002.0 s)
features: {"models": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "H100"}
- {"do": "Node", "name": "n0b", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "model": "L4"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "nvidia.com/gpu.model.H100": 1, "nvidia.com/gpu.model.L4": 1}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2, "nvidia.com/gpu.model.H100": 1, "nvidia.com/gpu.model.L4": 1}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "shape": "ray", "spare": 4}
- {"do": "Job", "name": "j03", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "ray"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "ray", "spare": 4}
- {"do": "Wait", "seconds": 1.0}
