# An urgent driver evicts although only its minResources exceed the limit of an ElasticQuota.
features: {"gangs": "volcano"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3, "cpu": 5}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"cpu": 1}}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 2, "cpu": 5}, "limit": {"nvidia.com/gpu": 3}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j05", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 2000000000, "shape": "spark"}
- {"do": "Rest"}
