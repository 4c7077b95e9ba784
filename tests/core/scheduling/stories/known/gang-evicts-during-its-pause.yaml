# brake: Seed 1600038. After repeated node failures, a gang evicts once more although it should pause.
features: {"plugin": true, "job_owners": true, "interrupted_preempt": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 7}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 5}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 5, "grace_s": 5, "restarts": true}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "j00later", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 5, "shape": "plain"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}}
- {"do": "NodeFails", "jobs": ["j00"], "dead_s": 45}
- {"do": "Wait", "seconds": 45}
- {"do": "NodesReturn"}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5}
- {"do": "NodeFails", "jobs": ["j00", "j04"]}
- {"do": "Wait", "seconds": 1.0}
- {"do": "NodesReturn"}
- {"do": "PodFails", "job": "j00"}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5, "is_picky": true}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "j07later", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "priority": 5, "shape": "plain"}
- {"do": "NodeFails", "jobs": ["j08", "j07", "j04", "j00"], "dead_s": 45}
- {"do": "Rest"}
