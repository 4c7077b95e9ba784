# priority: j13-0 waits for less important pods of its queue (at 1091.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6}, "limit": {"nvidia.com/gpu": 6}}
- {"do": "Job", "name": "j12", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "run_s": 20}
- {"do": "Job", "name": "j13", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}, "priority": 5}
- {"do": "Rest"}
- {"do": "Rest"}
