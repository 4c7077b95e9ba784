# Catches a planted fault: a failed one-pod Job overtakes a waiting Job.
features: {"batch_jobs": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "broken", "team": "team-a", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "second", "team": "team-a", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "third", "team": "team-a", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Wait", "seconds": 3}
- {"do": "Crash", "job": "broken"}
- {"do": "Rest"}
- {"do": "End", "job": "second"}
- {"do": "Rest"}
