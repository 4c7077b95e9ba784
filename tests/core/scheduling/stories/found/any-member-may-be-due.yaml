# late guarantee: a gang that needs one member slept, because its head has no guarantee
features: {"quotas": "Volcano"}
steps:
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}, "parent": "east"}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "run_s": 20}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j09", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "ray", "spare": 2}
- {"do": "Rest"}
- {"do": "Job", "name": "j10", "team": "team-b", "asked": {"cpu": 1}}
- {"do": "Job", "name": "j11", "team": "team-b", "asked": {"cpu": 2}, "size": 3}
- {"do": "NodeGoes", "name": "n0"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Rest"}
