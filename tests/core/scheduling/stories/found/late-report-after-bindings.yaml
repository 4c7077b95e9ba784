# needless eviction: other pods took a part of the freed node, and left its zones in doubt
features: {"places": ["b1/r0", "b0/r0", "b0/r0", "b1/r0", "b0/r0", ""], "extender_ms": 200, "numa_lag_s": 4}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 18}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 18}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4, "grace_s": 2, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "ray"}
- {"do": "Rest"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 12, "priority": 9, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Wait", "seconds": 3.0}
