# segment broken: all members of the last segment are lost, and their replacements come one by one.
features: {"places": ["b0/r1", "b0/r1", "", "b0/r0", "b0/r0", "b0/r0"]}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 20}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "grace_s": 5, "spare": 3}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 5}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 6, "priority": 9, "segment_size": 3, "segment_within": "block"}
- {"do": "Rest"}
- {"do": "NodeGoes", "name": "n1"}
- {"do": "NodeGoes", "name": "n4"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "NodeGoes", "name": "n3"}
- {"do": "Wait", "seconds": 1.0}
