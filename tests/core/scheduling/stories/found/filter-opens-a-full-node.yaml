features: {"quotas": "Volcano", "health": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}, "zone": "east"}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "is_fragile": true}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j05twin", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "NodeHealth", "name": "n0", "state": "degraded"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "NodeHealth", "name": "n0", "state": "healthy"}
- {"do": "Wait", "seconds": 2.0}
