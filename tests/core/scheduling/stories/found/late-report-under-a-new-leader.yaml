# needless eviction: j13-worker-1 evicts j03-0, although there is room without them (at 1015.0 s)
features: {"quotas": "Volcano", "numa_lag_s": 4}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 0}, "parent": "east"}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 0}, "parent": "east"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Rest"}
- {"do": "KillLeader", "after": 2, "of": "binding"}
- {"do": "Job", "name": "j13", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "elastic"}
- {"do": "Wait", "seconds": 3.0}
