# Seed 31071. After a node is deleted and recreated, a reclaiming pod evicts one pod of its own queue too many.
features: {}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 0, "cpu": 6}}
- {"do": "Queue", "name": "team-d", "guarantee": {"nvidia.com/gpu": 3, "cpu": 7}}
- {"do": "Job", "name": "borrower0", "team": "team-d", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 2.0}
- {"do": "Job", "name": "borrower6", "team": "team-d", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2}
- {"do": "NodeFails", "jobs": ["borrower0"]}
- {"do": "Wait", "seconds": 1.0}
- {"do": "NodesReturn"}
- {"do": "Job", "name": "broken", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "healthy1", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Wait", "seconds": 4.0}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5, "shape": "master"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 2}, "size": 2, "priority": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j03", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "NodeGoes", "name": "n0"}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Wait", "seconds": 1.0}
