# Catches a planted fault: an interrupted gang evicts a job of its own size.
features: {"interrupted_preempt": true, "batch_jobs": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 1}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 1}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 1}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "gang", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "later", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3}
- {"do": "NodeFails", "jobs": ["gang"]}
- {"do": "Rest"}
