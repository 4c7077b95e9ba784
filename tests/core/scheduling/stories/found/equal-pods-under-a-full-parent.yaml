# Q3 equal pods: j12-0 is due, and waits for room that others borrow (at 1070.0 s)
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 4}, "limit": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "west", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}, "parent": "west"}
- {"do": "Queue", "name": "team-d", "guarantee": {"nvidia.com/gpu": 3}, "parent": "west"}
- {"do": "Job", "name": "j03", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "plain"}
- {"do": "Job", "name": "j07", "team": "team-d", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2}
- {"do": "Job", "name": "j12", "team": "team-c", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Rest"}
