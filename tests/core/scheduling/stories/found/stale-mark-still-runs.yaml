# Q2 owned: a pod that a dead leader had marked still counts for its queue
features: {"places": ["b1/r0", "b0/r0", "b1/r0", "b0/r1", "b0/r0", "b0/r1"]}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 9}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 9}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 2}, "size": 7, "grace_s": 5, "shape": "plain"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 12, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "KillLeader", "after": 2, "of": "deletion"}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 9, "shape": "ray"}
- {"do": "Job", "name": "j12", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
