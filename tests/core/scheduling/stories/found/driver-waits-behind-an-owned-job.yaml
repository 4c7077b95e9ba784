# late guarantee: Seed 22708. An owned Spark job was spared, because its executor seemed to be due again without its driver.
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 3}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "is_tainted": true}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}, "is_tainted": true}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 6, "cpu": 14}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3, "cpu": 7}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3, "cpu": 6}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"cpu": 1}, "shape": "spark"}
- {"do": "Job", "name": "j11", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "master"}
- {"do": "Rest"}
