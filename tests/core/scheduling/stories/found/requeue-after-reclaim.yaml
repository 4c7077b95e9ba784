# Catches a planted fault: a later Job overtakes a reclaimed Job.
features: {"batch_jobs": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 0}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "evicted", "team": "team-a", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "later", "team": "team-a", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "second", "team": "team-b", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Rest"}
- {"do": "End", "job": "second"}
- {"do": "Rest"}
