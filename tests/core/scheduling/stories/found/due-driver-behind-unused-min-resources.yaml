# Q3: a due driver waits at the parent's limit for what the borrowing groups of a sibling have yet to use.
features: {"quotas": "Volcano", "gangs": "volcano", "claims": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"cpu": 24}, "limit": {"cpu": 24}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 13}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 9}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "spark"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "shape": "spark"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 4, "shape": "spark", "is_preemptable": false}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"cpu": 1}, "size": 3, "shape": "spark"}
- {"do": "Rest"}
