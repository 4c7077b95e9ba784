# priority: j03-worker-1 waits for less important pods of its queue (at 1072.0 s)
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 9, "shape": "ray", "spare": 1}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "ray"}
- {"do": "NodeGoes", "name": "n1"}
- {"do": "Rest"}
