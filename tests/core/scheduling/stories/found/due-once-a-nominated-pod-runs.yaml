# missed turn: Seed 25285. A nominated pod starts, and a gang that can become due by evicting it slept on.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Job", "name": "j01twin", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "grace_s": 2, "shape": "mpi"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 5}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Wait", "seconds": 2.0}
