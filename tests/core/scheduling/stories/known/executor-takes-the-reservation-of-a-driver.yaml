# held room: Seed 82045. An executor takes the resources that are reserved for another job of the same age.
features: {"gangs": "volcano", "groups_for_all": true, "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}, "zone": "east"}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "run_s": 20}
- {"do": "Job", "name": "j01twin", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "plain", "run_s": 20}
- {"do": "Rest"}
- {"do": "Job", "name": "j03", "team": "free", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "spark", "spare": 2}
- {"do": "Job", "name": "j03twin", "team": "free", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Rest"}
- {"do": "Rest"}
