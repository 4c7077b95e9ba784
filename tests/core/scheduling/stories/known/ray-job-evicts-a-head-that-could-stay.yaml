# put back: Seed 1500264. A RayJob reclaims from two RayJobs at once, although the head of one could stay.
features: {"quotas": "Volcano", "gangs": "volcano"}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 4}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}, "is_tainted": true}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 6}, "is_tainted": true}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}, "limit": {"nvidia.com/gpu": 4}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}, "parent": "east"}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"cpu": 1}, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 3, "cpu": 1}, "shape": "rayjob"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "rayjob", "spare": 3}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "rayjob"}
- {"do": "Job", "name": "j10", "team": "team-b", "asked": {"cpu": 2}, "priority": 2000000000, "shape": "rayjob", "spare": 1, "late_after_s": 2}
- {"do": "Job", "name": "j12", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}, "priority": 2000000000, "shape": "rayjob"}
- {"do": "Wait", "seconds": 1.0}
