# hold too small: one segment is the whole minimum, so the launcher needs no held room
features: {"gangs": "volcano", "guards_namespaces": true, "places": ["b0/r0", "b0/r1", "b0/r0", "b0/r0", "b0/r1", "b0/r1"], "holds": true, "extender_ms": 200}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 3}, "limit": {"nvidia.com/gpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 8, "is_preemptable": false}
- {"do": "Rest"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "grace_s": 2, "shape": "mpi", "within": "block", "has_ranks": true}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "mpi", "within": "rack", "has_ranks": true, "segment_size": 4}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 8, "grace_s": 5, "shape": "mpi", "within": "rack", "limits_in": "group"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j08", "team": "team-c", "asked": {"cpu": 2}, "size": 4, "shape": "mpi", "spare": 4, "within": "rack"}
- {"do": "Rest"}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "mpi", "within": "rack", "has_ranks": true, "limits_in": "group", "is_preemptable": false}
- {"do": "Job", "name": "j10", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "grace_s": 5, "shape": "plain", "scheduler": "second", "is_preemptable": false}
- {"do": "Rest"}
- {"do": "Wait", "seconds": 3.0}
