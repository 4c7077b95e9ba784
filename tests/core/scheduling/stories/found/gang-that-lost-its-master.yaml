# gang victim: j03-master-0, j03-worker-0, j03-worker-1 evicts j02-worker-2, which team-a/j02 needs, and leaves its other members (at 1001.0 s)
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"cpu": 5}, "limit": {"cpu": 5}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 1}, "parent": "east"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "master"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"cpu": 1}, "size": 2, "priority": 2000000000, "shape": "master"}
- {"do": "PodFails", "job": "j02"}
- {"do": "Wait", "seconds": 1.0}
