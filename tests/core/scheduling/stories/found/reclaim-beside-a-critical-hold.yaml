# put back: room that is held for a system-critical pod counts against a reclaim
features: {"claims": true, "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "plain"}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Job", "name": "j05", "team": "free", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "priority": 2000000000}
- {"do": "Rest"}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 1.0}
