# Q5 loop: two heads evict each other, each by the guarantee of workers that fit on no node
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 2}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j0", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "grace_s": 2, "shape": "rayjob", "spare": 2}
- {"do": "Job", "name": "j1", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "grace_s": 2, "shape": "rayjob", "spare": 2}
- {"do": "Rest"}
