# No quota is held for one member of a gang that was evicted whole.
features: {"quotas": "Volcano", "gangs": "custom", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 10, "cpu": 18}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 9}, "limit": {"cpu": 9}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 3, "shape": "ray"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 1}, "size": 3, "priority": 5, "shape": "ray"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "priority": 2000000000}
- {"do": "Rest"}
