# held room: a new member passes a hold because its group has waited
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "ray"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "ray"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "ray"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "shape": "ray"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j09", "team": "team-c", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "shape": "ray", "spare": 2}
- {"do": "Rest"}
