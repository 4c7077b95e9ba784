# put back: the only spare member was the victim of an earlier preemption
features: {"other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 6, "cpu": 15}, "limit": {"nvidia.com/gpu": 6, "cpu": 15}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6, "cpu": 15}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}, "size": 3, "shape": "master"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "grace_s": 5}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "shape": "master"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3, "shape": "master", "spare": 1}
- {"do": "Job", "name": "j10", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "priority": 2000000000, "shape": "master"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j12", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 2000000000, "shape": "master", "spare": 4}
- {"do": "Rest"}
