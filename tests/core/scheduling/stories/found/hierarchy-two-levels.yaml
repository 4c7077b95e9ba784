# A guaranteed job needs the borrowed GPUs of a sibling and of another department together.
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "sibling", "team": "team-b", "asked": {"nvidia.com/gpu": 1}, "size": 3, "shape": "plain"}
- {"do": "Job", "name": "outsider", "team": "team-c", "asked": {"nvidia.com/gpu": 1}, "size": 3, "shape": "plain"}
- {"do": "Rest"}
- {"do": "Job", "name": "guaranteed", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 2}
- {"do": "Rest"}
