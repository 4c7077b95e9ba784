# gang victim: a member that a dead leader had deleted does not stay
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "master", "is_preemptable": false}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "grace_s": 2, "shape": "master", "spare": 3}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "master", "spare": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Reload"}
- {"do": "KillLeader", "after": 1, "of": "deletion"}
- {"do": "PodFails", "job": "j02"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j06", "team": "team-c", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3}
- {"do": "Wait", "seconds": 1.0}
