# The second user of a claim must not pass the limit while the victims of the first still end.
features: {"quotas": "Volcano", "claims": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 2}, "limit": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j06", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "service", "shares_claim": true}
- {"do": "Wait", "seconds": 1.0}
