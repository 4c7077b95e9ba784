# A spare member that waits for quota must wake, although its gang has started again meanwhile.
features: {"quotas": "Volcano", "gangs": "volcano", "guards_namespaces": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n4", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "west", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6}, "limit": {"nvidia.com/gpu": 9}, "parent": "west"}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "shape": "master", "spare": 8}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j05", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 2000000000, "shape": "master"}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "priority": 5, "shape": "master", "spare": 4, "run_s": 6}
- {"do": "Rest"}
