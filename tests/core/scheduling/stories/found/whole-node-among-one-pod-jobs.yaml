# Q3 equal pods: large-0 is due, and waits for room that others borrow (at 1070.0 s)
features: {"gangs": "volcano", "groups_for_all": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 5}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 7, "shape": "plain"}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Rest"}
