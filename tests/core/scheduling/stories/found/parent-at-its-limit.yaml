# Q3 parent: j12-0, j12-1 is due, and waits for room that others borrow (at 1071.0 s)
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "west", "guarantee": {"nvidia.com/gpu": 6}, "limit": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4}, "parent": "west"}
- {"do": "Queue", "name": "team-d", "guarantee": {"nvidia.com/gpu": 2}, "parent": "west"}
- {"do": "Job", "name": "j07", "team": "team-d", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j12", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2}
- {"do": "Rest"}
