# Seed 32056. While pods of other jobs keep failing, an executor evicts again instead of pausing.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-d", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 8, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "large", "team": "team-d", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "priority": 2000000000, "spare": 1}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "plain"}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 2, "priority": 5, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "PodFails", "job": "j00"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "PodFails", "job": "j04"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "PodFails", "job": "j00"}
- {"do": "Wait", "seconds": 1.0}
