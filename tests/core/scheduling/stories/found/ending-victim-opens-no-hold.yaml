features: {"gangs": "volcano", "places": ["b0/r1", "b0/r0", "b1/r0", "b0/r0", "b0/r1", ""], "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 20}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 20}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "grace_s": 5, "shape": "master", "spare": 2}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4, "shape": "mpi"}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 5}
- {"do": "Rest"}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "spark"}
- {"do": "Job", "name": "j09", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "ray", "spare": 8}
- {"do": "Job", "name": "j10", "team": "team-a", "asked": {"cpu": 1}, "size": 4, "shape": "spark"}
- {"do": "Wait", "seconds": 3.0}
