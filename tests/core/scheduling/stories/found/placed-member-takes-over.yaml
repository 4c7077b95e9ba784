# gang victim: a member that is being bound keeps its gang whole
features: {"other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 5}, "limit": {"nvidia.com/gpu": 8}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}, "limit": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 2}, "limit": {"nvidia.com/gpu": 5}}
- {"do": "Queue", "name": "team-d", "guarantee": {"nvidia.com/gpu": 2}, "limit": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 3, "grace_s": 5, "shape": "mpi"}
- {"do": "Rest"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "grace_s": 5, "shape": "mpi", "spare": 1, "run_s": 20, "is_preemptable": false}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "grace_s": 2, "shape": "mpi", "spare": 1}
- {"do": "Rest"}
- {"do": "Job", "name": "j03", "team": "team-b", "asked": {"cpu": 1}, "size": 3, "priority": 5, "grace_s": 5, "shape": "master", "spare": 3, "run_s": 20, "is_preemptable": false}
- {"do": "Job", "name": "j04", "team": "free", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "grace_s": 2, "shape": "spark", "run_s": 20}
- {"do": "Rest"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Rest"}
- {"do": "Job", "name": "j06", "team": "free", "asked": {"cpu": 2}, "size": 2, "shape": "plain", "scheduler": "other"}
- {"do": "Job", "name": "j07", "team": "free", "asked": {"cpu": 2}, "shape": "plain", "scheduler": "other"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j09", "team": "team-d", "asked": {"cpu": 1}, "size": 2, "grace_s": 2, "shape": "mpi", "spare": 2, "has_budget": true}
- {"do": "Job", "name": "j10", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "priority": 5, "shape": "master", "spare": 3, "run_s": 20}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j11", "team": "team-d", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 9, "shape": "spark", "run_s": 6}
- {"do": "Rest"}
