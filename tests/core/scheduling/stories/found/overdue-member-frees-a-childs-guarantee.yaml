# missed turn: Seed 25226. Members on a dead node stop counting for a child queue, and its pod that can then reclaim slept on.
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 2}}
- {"do": "Job", "name": "j01later", "team": "team-a", "asked": {"cpu": 2}, "size": 2, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "NodeFails", "jobs": ["j02", "j01"]}
- {"do": "Wait", "seconds": 0}
- {"do": "NodesReturn"}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j08", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j10", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 9}
- {"do": "Job", "name": "j10later", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "NodeFails", "jobs": ["j02", "j10", "j01"], "dead_s": 20}
- {"do": "Wait", "seconds": 20}
