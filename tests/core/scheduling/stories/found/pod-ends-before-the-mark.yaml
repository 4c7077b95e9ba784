# put back: a pod that ends between a decision and its first mark does not make the decision wrong
features: {"extender_ms": 1500, "other_scheduler": true}
steps:
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j08", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4, "shape": "spark"}
- {"do": "Job", "name": "j10", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "priority": 5, "run_s": 6}
- {"do": "Rest"}
