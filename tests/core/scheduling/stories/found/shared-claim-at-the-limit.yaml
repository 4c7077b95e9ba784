features: {"claims": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}, "limit": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "grace_s": 5, "shape": "service", "shares_claim": true}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5, "shape": "spark"}
- {"do": "Rest"}
