# victim priority: the less important job has a submitter, but no spare worker.
features: {"places": ["b0/r1", "b0/r1", "b0/r1", "b0/r0", "b0/r0", "b0/r0"]}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 9}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 12}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}, "size": 5, "spare": 6, "within": "rack"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 8, "priority": 5}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "spare": 4}
- {"do": "EditGroups", "job": "j01", "edit": "delete"}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "ray"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "End", "job": "j00"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 6}
- {"do": "Wait", "seconds": 1.0}
