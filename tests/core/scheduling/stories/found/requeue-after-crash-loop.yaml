# Catches a planted fault: a gang in a crash loop overtakes a waiting Job.
features: {"batch_jobs": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 1}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "broken", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "second", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3}
- {"do": "Job", "name": "third", "team": "team-a", "asked": {"nvidia.com/gpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 3}
- {"do": "Crash", "job": "broken"}
- {"do": "Wait", "seconds": 3}
- {"do": "Crash", "job": "broken"}
- {"do": "Wait", "seconds": 3}
- {"do": "Crash", "job": "broken"}
- {"do": "Wait", "seconds": 3}
- {"do": "Crash", "job": "broken"}
- {"do": "Wait", "seconds": 3}
- {"do": "Rest"}
- {"do": "End", "job": "second"}
- {"do": "Rest"}
