# minResources do not name the devices of claims. Each leader is due, so it must not be reclaimed with its workers.
features: {"quotas": "Volcano", "gangs": "volcano", "claims": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 3, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Job", "name": "one", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "leader"}
- {"do": "Rest"}
- {"do": "Job", "name": "two", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "leader"}
- {"do": "Rest"}
