# gang broken: team-a/j00 needs 4, and runs j00-2 (at 1073.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3, "cpu": 8}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3, "cpu": 13}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "grace_s": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j02", "team": "free", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "KillLeader", "after": 1, "of": "deletion"}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 3, "cpu": 1}}
- {"do": "Rest"}
