features: {"gangs": "volcano", "extender_ms": 200, "other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 10}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "j00later", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j02", "team": "free", "asked": {"cpu": 4}, "size": 2, "scheduler": "other"}
- {"do": "Job", "name": "j04later", "team": "free", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "priority": 9}
- {"do": "Job", "name": "j08", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "priority": 5, "shape": "spark"}
- {"do": "Wait", "seconds": 3.0}
