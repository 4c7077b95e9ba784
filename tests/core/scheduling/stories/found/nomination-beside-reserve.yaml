# needless eviction: j02-2 evicts j00-0, although there is room without them (at 1001.0 s)
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 2}, "reserved": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "spare": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 2000000000, "shape": "plain"}
- {"do": "Wait", "seconds": 0.1}
