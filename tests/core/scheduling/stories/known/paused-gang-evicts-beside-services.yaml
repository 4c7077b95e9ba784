# brake: Seed 92021. A gang that should pause evicts once more, although no new pod of higher priority has come.
features: {"packs_devices": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 4, "shape": "service"}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "grace_s": 5, "shape": "service"}
- {"do": "Job", "name": "j07", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "has_budget": true}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j08", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "priority": 2000000000}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "service"}
- {"do": "Wait", "seconds": 1.0}
