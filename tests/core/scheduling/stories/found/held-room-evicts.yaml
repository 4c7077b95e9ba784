# needless eviction: "next" must use the GPUs that are held for its own team, and spare "prepare".
features: {"quotas": "Volcano", "gangs": "volcano", "guards_namespaces": true, "holds": true}
steps:
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Job", "name": "prepare", "team": "team-a", "asked": {"cpu": 2}, "size": 4}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Job", "name": "first", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Wait", "seconds": 10.0}
- {"do": "Job", "name": "next", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Rest"}
