# priority: j04-0, j04-1, j04-2 waits for less important pods of its queue (at 1076.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 10}, "limit": {"cpu": 13}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "grace_s": 5, "spare": 3}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 4, "priority": 5}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "priority": 9}
- {"do": "Rest"}
