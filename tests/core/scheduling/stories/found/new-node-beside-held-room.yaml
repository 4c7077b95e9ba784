# held room: j01-0 takes room on n5 that is held for j03-0, j03-1, j03-2, j03-3 (at 1011.0 s)
features: {"holds": true}
steps:
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Job", "name": "j00", "team": "free", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 5}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 4, "priority": 5}
- {"do": "Rest"}
- {"do": "Node", "name": "n5", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Wait", "seconds": 3.0}
