# priority: j06-0, j06-1 waits for less important pods of its queue (at 1070.1 s)
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2, "cpu": 6}, "reserved": {"cpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 2}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"cpu": 1}, "shape": "mpi"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5}
- {"do": "Rest"}
