# crash: two running gangs let each other go first without an attempt, so the scheduler never came to rest
features: {"quotas": "Volcano", "gangs": "volcano", "holds": true}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 8}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}, "is_tainted": true}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}, "is_tainted": true}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "is_tainted": true}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 5}}
- {"do": "Queue", "name": "west", "guarantee": {"nvidia.com/gpu": 5}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}, "parent": "east"}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 4}, "parent": "east"}
- {"do": "Queue", "name": "team-d", "guarantee": {"nvidia.com/gpu": 3}, "parent": "west"}
- {"do": "Job", "name": "large", "team": "team-d", "asked": {"nvidia.com/gpu": 3, "cpu": 1}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 3, "grace_s": 2, "shape": "rayjob", "spare": 2}
- {"do": "Rest"}
- {"do": "Job", "name": "j05", "team": "team-c", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 3, "shape": "rayjob", "spare": 3}
- {"do": "Wait", "seconds": 1.0}
