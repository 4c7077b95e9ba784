# budget: priority also orders the pods that ask not to be evicted
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 11}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4, "cpu": 10}}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5, "is_preemptable": false}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"cpu": 2}, "size": 4}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "has_budget": true, "is_preemptable": false}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 4}
- {"do": "Wait", "seconds": 1.0}
