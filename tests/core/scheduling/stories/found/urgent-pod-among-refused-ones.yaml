features: {"quotas": "Volcano", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 7}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}, "limit": {"nvidia.com/gpu": 5}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "plain"}
- {"do": "Job", "name": "j07", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 3, "priority": 5, "shape": "plain"}
- {"do": "Rest"}
- {"do": "Job", "name": "j08", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 9, "shape": "plain"}
- {"do": "Rest"}
