# late guarantee: a pod stayed refused behind a deleted one that had asked for its gang's minResources
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "spark", "run_s": 20}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}, "limit": {"nvidia.com/gpu": 4}}
- {"do": "Rest"}
- {"do": "NodeGoes", "name": "n0"}
- {"do": "Rest"}
