# Q4: preemptors did not await the release of a cancelled victim's devices, so the next victim took them
features: {"quotas": "Volcano", "gangs": "volcano", "groups_for_all": true, "guards_namespaces": true, "places": ["b1/r1", "b1/r0", "b0/r1", "b0/r0"], "claims": true, "extender_ms": 1500, "other_scheduler": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Node", "name": "n3", "offered": {"nvidia.com/gpu": 4, "cpu": 6}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 8}, "limit": {"nvidia.com/gpu": 12}}
- {"do": "Queue", "name": "west", "guarantee": {"nvidia.com/gpu": 0}, "weight": 3}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 0}, "parent": "west"}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"cpu": 1}, "size": 3, "priority": 5, "grace_s": 5, "shape": "spark", "spare": 3, "within": "block", "is_soft": true, "has_ranks": true}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 12, "priority": 5, "grace_s": 5, "shape": "plain", "spare": 3}
- {"do": "Rest"}
- {"do": "Job", "name": "j04", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 12, "grace_s": 2, "shape": "plain"}
- {"do": "Wait", "seconds": 0.1}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 5, "grace_s": 2, "shape": "plain", "spare": 2, "run_s": 20, "scheduler": "second"}
- {"do": "Rest"}
