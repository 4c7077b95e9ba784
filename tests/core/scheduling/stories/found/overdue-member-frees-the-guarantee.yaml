# missed turn: Seed 25318. Members on a dead node stop counting for their queue, and a pod that is then due slept on.
features: {}
steps:
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "priority": 9, "spare": 2}
- {"do": "Job", "name": "j04later", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 2}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Job", "name": "j11", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "priority": 9}
- {"do": "Wait", "seconds": 2.0}
- {"do": "NodeFails", "jobs": ["j12", "j04", "j11"], "dead_s": 20}
- {"do": "Wait", "seconds": 20}
