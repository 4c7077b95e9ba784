# gang broken: team-a/j01 needs 3, and runs j01-master-1, j01-worker-2 (at 1071.0 s)
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "west", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 0}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 0}, "parent": "west"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "master"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "KillLeader", "after": 2, "of": "deletion"}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Rest"}
