# Q2 owned: Seed 21640. A segment that its pods declare goes whole without its PodGroup, and the judge saw single pods.
features: {"places": ["b1/r0", "b0/r0", "b1/r0", "b0/r0", "b0/r0", "b1/r0"]}
steps:
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 10}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 10}}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 8, "spare": 4, "segment_size": 4, "limits_in": "pods"}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 2, "priority": 9}
- {"do": "Wait", "seconds": 1.0}
- {"do": "EditGroups", "job": "j00", "edit": "delete"}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}}
- {"do": "Wait", "seconds": 3.0}
