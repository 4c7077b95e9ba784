# No owned pod goes in place of borrowers whose bindings then fail.
features: {"quotas": "Volcano", "other_scheduler": true, "packs_devices": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 7, "cpu": 14}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 6}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3, "cpu": 6}, "parent": "east"}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 6, "shape": "plain"}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 3, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j00", "team": "free", "asked": {"cpu": 4}, "size": 4, "scheduler": "other"}
- {"do": "NodeGoes", "name": "n1"}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "NodeGoes", "name": "n0"}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Wait", "seconds": 3.0}
