features: {"places": ["b1/r0", "b0/r0", "b0/r1", "b0/r0", "b1/r0", "b0/r1"], "other_scheduler": true}
steps:
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"cpu": 1}, "size": 2}
- {"do": "Job", "name": "j06", "team": "free", "asked": {"cpu": 4}, "scheduler": "other"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j11", "team": "free", "asked": {"cpu": 2}, "size": 2}
- {"do": "Job", "name": "j12", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 6, "spare": 3, "segment_size": 3}
- {"do": "Rest"}
