# Q3 equal pods: j09-0 is due, and waits for room that others borrow (at 1096.0 s)
features: {"extender_ms": 1500}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-d", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2}
- {"do": "Rest"}
- {"do": "Job", "name": "j03", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "plain", "run_s": 6}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 2000000000, "shape": "plain"}
- {"do": "Job", "name": "j07", "team": "free", "asked": {"nvidia.com/gpu": 3, "cpu": 1}}
- {"do": "Job", "name": "j09", "team": "team-d", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Rest"}
