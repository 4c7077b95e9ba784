# a pod reclaims three times in vain and then pauses for a minute, while nodes stay reserved for a gang that has ended
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 9}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 9}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "run_s": 6}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "mpi", "run_s": 6}
- {"do": "Job", "name": "j11", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Rest"}
