# Younger pods refill the guarantee on the node that is not held, so the large job would never be due.
features: {"gangs": "built-in", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 0}}
- {"do": "Job", "name": "long", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "plain", "run_s": 100, "pod_run_s": 12}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "large", "team": "team-a", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Rest"}
