# late guarantee: quota that was held for one member kept out the others
features: {"quotas": "Volcano", "holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"cpu": 9}}
- {"do": "Queue", "name": "west", "guarantee": {"cpu": 9}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 3}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 9}, "parent": "west"}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 2}, "priority": 2000000000}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"cpu": 2}, "size": 2, "shape": "ray", "spare": 2}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 5}, "limit": {"cpu": 6}, "parent": "east"}
- {"do": "Rest"}
- {"do": "PodFails", "job": "j02"}
- {"do": "Rest"}
