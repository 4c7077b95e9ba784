# Q3: j10-0 is due, and waits for room that others borrow (at 1081.0 s)
features: {"quotas": "Volcano", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 6, "cpu": 31}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 15}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1, "cpu": 15}, "parent": "east"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 4, "cpu": 31}, "limit": {"nvidia.com/gpu": 7}}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 3, "cpu": 1}}
- {"do": "Rest"}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "master"}
- {"do": "Job", "name": "j10", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Rest"}
