# eviction unfinished: j06-0 is marked as a victim, and stays (at 1121.0 s)
features: {"other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j00", "team": "free", "asked": {"cpu": 2}, "size": 3, "scheduler": "other"}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j07", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 2}}
- {"do": "NodeGoes", "name": "n0"}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Rest"}
