# missed turn: Seed 25027. A further member that is older than its queue's hold did not pass it at its first attempt.
features: {"quotas": "Volcano", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6}, "parent": "east"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 9, "grace_s": 5}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "grace_s": 5}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 9, "spare": 2, "run_s": 20}
- {"do": "Rest"}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 3}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 9, "spare": 3}
- {"do": "Rest"}
