# priority: a pod over its limit got no attempt when the nodes changed
features: {"quotas": "Volcano", "gangs": "volcano", "places": ["b0/r0", "b0/r1", "b0/r1", "b0/r0", "b0/r1", "b0/r0"], "numa_lag_s": 1}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"cpu": 15}, "limit": {"cpu": 15}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 6}, "parent": "east"}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5, "shape": "ray"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 10, "priority": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 8, "priority": 9, "spare": 6, "run_s": 20}
- {"do": "Wait", "seconds": 0.1}
- {"do": "KillLeader", "after": 8}
- {"do": "Rest"}
