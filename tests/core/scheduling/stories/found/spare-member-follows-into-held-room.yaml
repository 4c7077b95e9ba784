# held room: j04-1 takes room on n0 that is held for j02-0, j02-1, j02-2 (at 1011.0 s)
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 2000000000}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 5}
- {"do": "Rest"}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "spare": 2}
- {"do": "Wait", "seconds": 1.0}
