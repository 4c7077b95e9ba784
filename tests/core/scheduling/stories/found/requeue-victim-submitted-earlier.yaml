# Catches a planted fault: an interrupted gang evicts a Job that was submitted earlier and started later.
features: {"interrupted_preempt": true, "batch_jobs": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Job", "name": "earlier", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "gang", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 1, "cpu": 2}}
- {"do": "Rest"}
- {"do": "NodeFails", "jobs": ["gang"]}
- {"do": "Rest"}
