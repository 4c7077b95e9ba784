# Q2 owned: a pod that is not yet bound is younger than one that was bound in the same second
features: {"other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "cpu": 5}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2, "cpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Rest"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3, "cpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1, "cpu": 5}}
- {"do": "Rest"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 2, "grace_s": 2, "shape": "ray", "spare": 4}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 5, "grace_s": 5, "shape": "ray"}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"cpu": 1}, "shape": "ray", "spare": 1}
- {"do": "Rest"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "ray", "spare": 1}
- {"do": "Job", "name": "j06", "team": "free", "asked": {"cpu": 4}, "scheduler": "other"}
- {"do": "Rest"}
