# gang victim: one segment is the minimum, also if the oldest members are in two
features: {"places": ["b0/r0", "b0/r0", "b0/r1", "b0/r1", "b0/r1", "b0/r0"]}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 12}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 18}}
- {"do": "Queue", "name": "team-c", "guarantee": {"cpu": 6}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 7}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "spare": 2, "segment_size": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2}
- {"do": "PodFails", "job": "j01"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 5}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "segment_size": 2}
- {"do": "Job", "name": "j07", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "segment_size": 2}
- {"do": "Wait", "seconds": 1.0}
