# Catches a planted fault: an evicted Job waits for the reservation of a later Job.
features: {"holds": true, "batch_jobs": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Job", "name": "long", "team": "team-a", "asked": {"nvidia.com/gpu": 2}, "priority": 9}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "evicted", "team": "team-a", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "later", "team": "team-a", "asked": {"nvidia.com/gpu": 3}}
- {"do": "Wait", "seconds": 10}
- {"do": "Job", "name": "urgent", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "priority": 5}
- {"do": "Wait", "seconds": 3}
- {"do": "End", "job": "urgent"}
- {"do": "Wait", "seconds": 12}
- {"do": "Rest"}
