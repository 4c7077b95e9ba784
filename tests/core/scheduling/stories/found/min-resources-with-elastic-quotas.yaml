# Q3: the head of a due job fits, but its minResources need borrowed room.
features: {"gangs": "custom"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 2}}
- {"do": "Queue", "name": "team-c", "guarantee": {"cpu": 2}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "large", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "ray"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "ray", "spare": 2}
- {"do": "Rest"}
