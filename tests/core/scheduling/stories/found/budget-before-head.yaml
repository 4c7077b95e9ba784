# budget: "urgent" must evict the RayJob "tune" with its head, and no pod of "serve".
features: {"quotas": "Volcano", "gangs": "volcano", "guards_namespaces": true, "holds": true}
steps:
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 8}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 8, "cpu": 6}}
- {"do": "Job", "name": "tune", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "ray", "spare": 1}
- {"do": "Job", "name": "serve", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "plain", "has_budget": true}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "urgent", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 3}, "priority": 9}
- {"do": "Rest"}
