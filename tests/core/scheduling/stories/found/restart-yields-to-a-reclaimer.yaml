# A crashed gang has no pods yet, so a colleague takes its node instead of evicting another team's pod.
features: {"quotas": "Volcano", "gangs": "volcano", "groups_for_all": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"cpu": 28}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 14}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 14}, "parent": "east"}
- {"do": "Job", "name": "borrower0", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "borrower3", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Job", "name": "broken", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "replaces_after_s": 2}
- {"do": "Wait", "seconds": 4.0}
- {"do": "Job", "name": "healthy0", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 3, "priority": 5}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"cpu": 1}, "size": 4}
- {"do": "Wait", "seconds": 3.0}
- {"do": "Crash", "job": "broken"}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"cpu": 1}, "size": 2, "priority": 9}
- {"do": "Wait", "seconds": 1.0}
