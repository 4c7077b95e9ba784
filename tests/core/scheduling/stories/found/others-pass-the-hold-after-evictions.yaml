# brake: a gang evicted again whenever another pod had passed the hold on its node
features: {"holds": true, "other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 1, "cpu": 5}}
- {"do": "Job", "name": "j03", "team": "free", "asked": {"cpu": 4}, "size": 3}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "j07", "team": "free", "asked": {"cpu": 2}, "scheduler": "other"}
- {"do": "Job", "name": "j08", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 9}
- {"do": "Rest"}
- {"do": "Job", "name": "j11", "team": "free", "asked": {"cpu": 1}, "size": 2, "priority": 5}
- {"do": "Wait", "seconds": 3.0}
