# priority: the unused minResources of "slow" go with its driver, so "urgent" can start.
features: {"quotas": "Volcano", "gangs": "volcano", "guards_namespaces": true, "holds": true}
steps:
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2}}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 1, "cpu": 4}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 1, "cpu": 4}}
- {"do": "Job", "name": "slow", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 3}, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "urgent", "team": "team-a", "asked": {"cpu": 2}, "size": 2, "priority": 9, "shape": "spark"}
- {"do": "Rest"}
