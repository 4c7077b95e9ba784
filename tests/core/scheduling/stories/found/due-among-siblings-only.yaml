features: {"quotas": "Volcano", "guards_namespaces": true, "places": ["b0/r0", "b0/r0", "b0/r0", "b1/r0", "b1/r0", "b1/r0"]}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 15}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6}, "parent": "east"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 6, "spare": 6}
- {"do": "Job", "name": "j09", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 6, "scheduler": "second"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j13", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 2000000000, "shape": "ray", "spare": 1, "within": "block"}
- {"do": "Wait", "seconds": 0.1}
