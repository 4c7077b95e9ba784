# gang victim: j00-worker-2 evicts j02-worker-1, which team-a/j02 needs, and leaves its other members (at 1003.0 s)
features: {"other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 12}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "priority": 5, "shape": "ray"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "shape": "ray"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "NodeGoes", "name": "n1"}
- {"do": "Wait", "seconds": 1.0}
