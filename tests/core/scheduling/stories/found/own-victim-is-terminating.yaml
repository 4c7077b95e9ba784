# needless eviction: j09-0 evicts j03-2, although there is room without them (at 1020.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "run_s": 20}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "grace_s": 5, "shape": "plain"}
- {"do": "Rest"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j09", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 2000000000}
- {"do": "Wait", "seconds": 0.1}
