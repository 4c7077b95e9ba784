# Q4: a driver that leaves its group frees the unused minResources for the next one
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "spark"}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "EditPods", "job": "j04", "queue": "missing"}
- {"do": "Rest"}
