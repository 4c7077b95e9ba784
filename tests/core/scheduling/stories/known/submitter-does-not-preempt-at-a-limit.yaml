# priority: Seed 1500192. While a RayJob's worker exceeds the queue's limit, its submitter does not preempt for a CPU.
features: {"quotas": "Volcano", "gangs": "volcano"}
steps:
- {"do": "Node", "name": "cpu", "offered": {"cpu": 8}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}, "is_tainted": true}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}, "is_tainted": true}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}, "limit": {"nvidia.com/gpu": 7}, "parent": "east"}
- {"do": "Job", "name": "small", "team": "team-a", "asked": {"cpu": 1}, "size": 7}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4, "priority": 9, "shape": "rayjob", "spare": 4}
- {"do": "Rest"}
