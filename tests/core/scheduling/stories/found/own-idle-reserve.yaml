# Q4: the idle rest of its own reserve kept a gang out
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1, "cpu": 6}, "reserved": {"cpu": 3}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 1, "cpu": 5}, "reserved": {"cpu": 2}}
- {"do": "Job", "name": "j00", "team": "free", "asked": {"cpu": 2}, "size": 3}
- {"do": "Job", "name": "j01", "team": "free", "asked": {"cpu": 2}, "size": 3}
- {"do": "Job", "name": "j10", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "master"}
- {"do": "Rest"}
