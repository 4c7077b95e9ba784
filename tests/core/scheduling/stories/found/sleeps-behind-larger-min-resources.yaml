# Q4: a driver slept behind an equal one whose minResources were larger
features: {"gangs": "custom"}
steps:
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 0}}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "shape": "spark"}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "mpi"}
- {"do": "Job", "name": "j07", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "mpi"}
- {"do": "Job", "name": "j08", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "spark"}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Wait", "seconds": 0.1}
- {"do": "NodeGoes", "name": "n0"}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Rest"}
