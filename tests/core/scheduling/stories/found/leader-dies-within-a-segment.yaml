# The leader dies after it has deleted half a segment. The next one must delete the rest.
features: {"places": ["b1/r0", "b1/r0", "b0/r0", "b0/r0", "b1/r0", "b0/r0"], "numa_lag_s": 4}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 26}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 8, "spare": 6, "segment_size": 2}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "deployment"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "KillLeader", "after": 1, "of": "deletion"}
- {"do": "Job", "name": "j13", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "priority": 9}
- {"do": "Wait", "seconds": 1.0}
