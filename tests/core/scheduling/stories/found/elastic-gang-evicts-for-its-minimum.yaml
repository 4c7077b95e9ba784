# priority: j13-0 waits for less important pods of its queue (at 1071.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "cpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1, "cpu": 4}}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"cpu": 2}}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j13", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5, "spare": 2}
- {"do": "Rest"}
