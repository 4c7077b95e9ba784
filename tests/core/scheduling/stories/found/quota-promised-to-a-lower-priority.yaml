# needless eviction: the limit is promised to a gang of lower priority, which waits for its victims.
features: {"quotas": "Volcano", "other_scheduler": true}
steps:
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 12, "cpu": 16}, "limit": {"cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 4}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 5, "grace_s": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "priority": 5}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 4, "priority": 9, "shape": "plain"}
- {"do": "Rest"}
