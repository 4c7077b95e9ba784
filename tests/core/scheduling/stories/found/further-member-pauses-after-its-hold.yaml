# void promise: Seed 25249. The held quota of a gated member was given up, and its group got it again without a pause.
features: {"quotas": "Volcano", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}, "parent": "east"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 3, "priority": 5, "spare": 3}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 6}, "limit": {"nvidia.com/gpu": 6}}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}}
- {"do": "Rest"}
- {"do": "Job", "name": "j10", "team": "team-a", "asked": {"cpu": 1}, "run_s": 20}
- {"do": "Rest"}
- {"do": "Rest"}
