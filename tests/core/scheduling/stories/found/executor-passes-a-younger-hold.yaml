features: {"gangs": "volcano", "holds": true}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 8}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "is_tainted": true}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}, "is_tainted": true}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 7}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 6, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "spark"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "shape": "spark"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "NodeGoes", "name": "n1"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}, "is_tainted": true}
- {"do": "Rest"}
