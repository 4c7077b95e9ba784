# spare first: j06-master-0, j06-worker-0, j06-worker-1 evicts j02-master-0, j02-worker-0, j02-worker-1, j02-worker-2, j05-launcher-0, j05-worker-0, although the minimum of team-b/j05 could stay (at 1003.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3, "cpu": 11}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4, "cpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "master"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "mpi"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5, "shape": "master"}
- {"do": "Wait", "seconds": 1.0}
