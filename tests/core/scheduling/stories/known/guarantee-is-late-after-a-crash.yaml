# late guarantee: Seed 1700193. A guaranteed pod waits for 35 seconds behind the reservation of a crashed gang that cannot restart.
features: {"quotas": "Volcano", "batch_jobs": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 10, "cpu": 30}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 5, "cpu": 7}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4, "cpu": 21}, "parent": "east"}
- {"do": "Job", "name": "broken", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "borrower0", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "borrower2", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "borrower3", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "grace_s": 2}
- {"do": "Job", "name": "borrower5", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Job", "name": "healthy0", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 4.0}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 2000000000}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Crash", "job": "broken"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Rest"}
