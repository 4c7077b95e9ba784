# gang victim: j03-3 evicts j00-launcher-0, j00-worker-0, which team-a/j00 needs, and leaves its other members (at 1001.0 s)
features: {"other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "cpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "mpi"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 9, "shape": "plain"}
- {"do": "Wait", "seconds": 3.0}
