# Q4: j05-0 waits, and fits (at 1114.0 s)
features: {"gangs": "volcano", "groups_for_all": true, "extender_ms": 1500}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 8}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "is_tainted": true}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "is_tainted": true}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 8}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 8}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "shape": "rayjob"}
- {"do": "Rest"}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"cpu": 1}, "priority": 9}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 4, "cpu": 1}}
- {"do": "Job", "name": "j06", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5, "shape": "rayjob"}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 4}}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"cpu": 1}, "size": 7, "priority": 9}
- {"do": "Job", "name": "j11", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5}
- {"do": "Rest"}
