# priority: Seed 25276. A head waits for its turn, and the judge took its spare workers for its submitter.
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 3}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}, "is_tainted": true}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "rayjob", "late_after_s": 4}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 2}, "priority": 9, "shape": "spark"}
- {"do": "Job", "name": "j07", "team": "team-a", "asked": {"cpu": 2}, "priority": 9, "shape": "rayjob", "spare": 3}
- {"do": "Rest"}
