# Q4: Seed 21702. Behind a slow extender, a pod that fits waits for some more seconds.
features: {"quotas": "Volcano", "claims": true, "holds": true, "extender_ms": 1500, "templates": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 8}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 8}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"cpu": 1}, "size": 4}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5, "shape": "mpi"}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "master"}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 3, "priority": 2000000000}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 2000000000, "run_s": 20}
- {"do": "Job", "name": "j10", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4}
- {"do": "Job", "name": "j11", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Rest"}
