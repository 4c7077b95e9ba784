# Q2 owned: j12-exec-2 evicts j07-0, j07-1, although the guarantee of team-a has room: {'nvidia.com/gpu': 3, 'cpu': 12} (at 1000.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 11}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3, "cpu": 10}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "master"}
- {"do": "KillLeader", "after": 1, "of": "deletion"}
- {"do": "Job", "name": "j07", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3, "cpu": 12}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4, "cpu": 10}}
- {"do": "Job", "name": "j10", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j12", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
