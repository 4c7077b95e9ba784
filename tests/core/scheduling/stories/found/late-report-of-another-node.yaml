# needless eviction: a pod that had lost its room evicted again, beside a node whose report was late
features: {"numa_lag_s": 4}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "spare": 2}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "spare": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "KillLeader", "after": 2, "of": "binding"}
- {"do": "Rest"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "ray"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 2000000000}
- {"do": "Wait", "seconds": 1.0}
