features: {"quotas": "Volcano", "other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "ray"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "KillLeader", "after": 1, "of": "binding"}
- {"do": "Job", "name": "j07", "team": "free", "asked": {"cpu": 2}, "size": 3, "scheduler": "other"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j08", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Rest"}
