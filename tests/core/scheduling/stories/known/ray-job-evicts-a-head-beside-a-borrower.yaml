# put back: Seed 1700176. A RayJob reclaims a GPU, and also evicts the head of another RayJob, which could stay.
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 8}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}, "is_tainted": true}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 16}, "is_tainted": true}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "rayjob"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "rayjob"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "shape": "rayjob", "spare": 3}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "rayjob", "spare": 4}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}, "priority": 9, "shape": "rayjob", "spare": 1}
- {"do": "Wait", "seconds": 1.0}
