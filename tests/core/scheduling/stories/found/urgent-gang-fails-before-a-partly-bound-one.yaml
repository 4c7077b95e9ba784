# gang broken: a new leader completes a gang first, although a more important one of its queue fails before
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 0}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"cpu": 2}, "size": 4, "priority": 2000000000}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j10", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "KillLeader", "after": 1}
- {"do": "Job", "name": "j12", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}}
- {"do": "Rest"}
