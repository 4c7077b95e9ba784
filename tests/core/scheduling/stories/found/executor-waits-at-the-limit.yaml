# late guarantee: Seed 25028. At a limit, an executor waited for the quota that was kept for it.
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 4}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}, "is_tainted": true}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 0}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "grace_s": 5}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}, "limit": {"nvidia.com/gpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j13", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 2000000000, "shape": "spark", "late_after_s": 2}
- {"do": "Rest"}
