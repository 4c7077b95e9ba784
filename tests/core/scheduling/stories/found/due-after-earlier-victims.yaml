# Q2 not due: the victims of an earlier preemption make a pod due
features: {"other_scheduler": true}
steps:
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}, "model": "H100"}
- {"do": "Node", "name": "n1b", "offered": {"nvidia.com/gpu": 2, "cpu": 8}, "model": "L4"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "nvidia.com/gpu.model.H100": 1}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4, "nvidia.com/gpu.model.H100": 2}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Job", "name": "j03", "team": "free", "asked": {"cpu": 4}, "size": 2}
- {"do": "Job", "name": "j12", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j13", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "priority": 2000000000, "shape": "plain"}
- {"do": "Wait", "seconds": 3.0}
