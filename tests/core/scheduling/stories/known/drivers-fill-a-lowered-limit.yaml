# stalled: Seed 25451. A limit is lowered to what two drivers use, so their lost executors cannot return.
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 5}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "spark"}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 4}}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"cpu": 1}, "shape": "spark"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 4}, "limit": {"cpu": 4}}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "master"}
- {"do": "Rest"}
