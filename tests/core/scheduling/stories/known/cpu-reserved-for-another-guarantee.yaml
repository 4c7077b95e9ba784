# late guarantee: Seed 1500128. A pod that fits waits for CPU that is reserved for another queue's guaranteed gang.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"cpu": 2}, "size": 3}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "Job", "name": "j06later", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "plain"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Job", "name": "j11", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "priority": 9, "run_s": 6}
- {"do": "Rest"}
