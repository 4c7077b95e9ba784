# GPUs become free one second after a requeued pod has failed. Its backoff must not let later Jobs overtake it.
features: {"batch_jobs": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "borrower0", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Job", "name": "borrower3", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "borrower5", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "borrower6", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "borrower7", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "broken", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 4.0}
- {"do": "Crash", "job": "broken"}
- {"do": "Wait", "seconds": 4.0}
- {"do": "Crash", "job": "broken"}
- {"do": "Wait", "seconds": 4.0}
- {"do": "Crash", "job": "broken"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Crash", "job": "broken"}
- {"do": "Wait", "seconds": 1.0}
