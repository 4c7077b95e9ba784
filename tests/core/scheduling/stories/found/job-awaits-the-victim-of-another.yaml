# brake: a job keeps its nomination while it awaits the quota of another preemptor's victim
features: {"quotas": "Volcano", "gangs": "volcano", "groups_for_all": true, "plugin": true, "models": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "model": "H100"}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 6}, "model": "H100"}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 12, "nvidia.com/gpu.model.H100": 6, "nvidia.com/gpu.model.L4": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 6, "nvidia.com/gpu.model.H100": 3, "nvidia.com/gpu.model.L4": 3}, "limit": {"nvidia.com/gpu.model.H100": 5}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "grace_s": 5, "shape": "plain", "is_picky": true}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "priority": 5, "shape": "plain"}
- {"do": "Rest"}
