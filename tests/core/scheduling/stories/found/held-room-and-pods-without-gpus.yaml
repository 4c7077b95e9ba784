# needless eviction: j07-0, j07-1 evicts j02-0, j02-1, j02-2, j02-3, although there is room without them (at 1011.0 s)
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"cpu": 1}, "size": 4}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "master"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"cpu": 2}, "size": 3}
- {"do": "Rest"}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 0.1}
