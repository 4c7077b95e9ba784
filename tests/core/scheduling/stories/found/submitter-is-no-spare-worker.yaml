# gang victim: with its submitter, a job would have enough pods, but too few workers.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}, "size": 5}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4, "shape": "ray", "spare": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j11", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "priority": 9}
- {"do": "Wait", "seconds": 1.0}
