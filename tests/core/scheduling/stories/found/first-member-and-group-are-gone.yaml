# late guarantee: a job stays in its queue, also after its PodGroup and its first member are gone
features: {"quotas": "Volcano", "gangs": "volcano", "claims": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3.0}
- {"do": "EditGroups", "job": "j04", "edit": "delete"}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j09", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 2000000000, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "NodeGoes", "name": "n0"}
- {"do": "Rest"}
