# Q1 limit: j04-3 takes team-a over its limit of {'nvidia.com/gpu': 6} (at 1000.0 s)
features: {"quotas": "Volcano", "guards_namespaces": true}
steps:
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 10}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 5}, "parent": "east"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 5}, "limit": {"nvidia.com/gpu": 6}, "parent": "east"}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4, "scheduler": "second"}
- {"do": "Wait", "seconds": 1.0}
