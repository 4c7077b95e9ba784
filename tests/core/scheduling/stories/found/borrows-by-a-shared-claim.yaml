# priority: a pod that joins a borrowed claim borrows too, so it spares owned pods without a GPU
features: {"quotas": "Volcano", "claims": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 1, "cpu": 7}, "limit": {"nvidia.com/gpu": 2, "cpu": 7}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 0, "cpu": 4}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 5, "shape": "service", "shares_claim": true}
- {"do": "Rest"}
