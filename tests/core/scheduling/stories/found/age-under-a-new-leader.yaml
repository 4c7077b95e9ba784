# age: team-a/podgroup-j00-0 takes the place of small-2, which goes first (at 1007.3 s)
features: {"gangs": "volcano", "groups_for_all": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "plain"}
- {"do": "Job", "name": "large", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "KillLeader"}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5, "run_s": 6}
- {"do": "Rest"}
