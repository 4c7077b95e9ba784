# starved: a large pod sleeps behind a small one, which new pods overtake while it backs off.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 0}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 5, "shape": "plain", "run_s": 100, "pod_run_s": 12}
- {"do": "Wait", "seconds": 7.0}
- {"do": "Job", "name": "large", "team": "team-a", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Rest"}
