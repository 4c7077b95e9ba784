# held room: Seed 1600082. A Spark driver takes resources that are reserved for an older driver of its queue.
features: {"quotas": "Volcano", "gangs": "volcano", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "spark"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "spark"}
- {"do": "Job", "name": "j07", "team": "team-a", "asked": {"cpu": 1}, "shape": "spark"}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "shape": "spark"}
- {"do": "Rest"}
- {"do": "Job", "name": "j11", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "spark"}
- {"do": "Wait", "seconds": 3.0}
