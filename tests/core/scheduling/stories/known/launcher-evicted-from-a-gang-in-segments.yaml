# gang victim: Seed 1500220. In segments, a replaced worker evicts the launcher of another MPI job, and leaves its workers.
features: {"gangs": "volcano", "places": ["b0/r0", "b0/r0", "b0/r0", "b1/r0", "b1/r0", "b1/r0"]}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 28}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 28}}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "run_s": 6}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "mpi", "segment_size": 2}
- {"do": "Rest"}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 4, "within": "rack", "is_preemptable": false}
- {"do": "Job", "name": "j08", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 9, "shape": "mpi", "segment_size": 2}
- {"do": "Wait", "seconds": 3.0}
- {"do": "PodFails", "job": "j09"}
- {"do": "Wait", "seconds": 1.0}
