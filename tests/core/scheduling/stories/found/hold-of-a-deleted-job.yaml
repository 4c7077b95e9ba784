# age: team-a/podgroup-j03-0 takes the place of j01-1, which goes first (at 1026.0 s)
features: {"quotas": "Volcano", "gangs": "volcano", "groups_for_all": true, "deadlines": true, "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "run_s": 20}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "shape": "plain", "run_s": 20}
- {"do": "Rest"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "run_s": 6}
- {"do": "Job", "name": "j04", "team": "free", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 5, "priority": 5, "shape": "plain", "run_s": 6}
- {"do": "Rest"}
