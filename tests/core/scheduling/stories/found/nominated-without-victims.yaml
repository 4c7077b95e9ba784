# crash: a plugin raised an unexpected exception
# IndexError: cannot do a non-empty take from an empty axes. (at 1000.1 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3, "cpu": 8}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3, "cpu": 13}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "mpi", "is_preemptable": false}
- {"do": "Wait", "seconds": 0.1}
- {"do": "KillLeader", "after": 1}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 3, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
