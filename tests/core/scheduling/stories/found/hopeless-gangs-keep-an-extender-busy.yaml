# Q4: small-0 waits, and fits
features: {"claims": true, "extender_ms": 1500}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 3, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 3, "cpu": 16}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 3, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 48}}
- {"do": "Job", "name": "j0", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4}
- {"do": "Job", "name": "j1", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4}
- {"do": "Job", "name": "j2", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4}
- {"do": "Job", "name": "j3", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4}
- {"do": "Job", "name": "j4", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Rest"}
