# Q5 loop: evictions do not end; number 28 is j13-exec-13 (at 1001.0 s)
features: {"quotas": "Volcano", "gangs": "volcano", "guards_namespaces": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 3}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 7}}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "shape": "spark"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Wait", "seconds": 1.0}
- {"do": "EditGroups", "job": "j02", "edit": "queue"}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j13", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "shape": "spark"}
- {"do": "Wait", "seconds": 1.0}
