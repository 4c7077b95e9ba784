# Q2 not due: a gang that has evicted already is due by its members alone
features: {"gangs": "volcano", "claims": true, "packs_devices": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Queue", "name": "team-a", "guarantee": {"cpu": 8}}
- {"do": "Queue", "name": "team-b", "guarantee": {"cpu": 12}}
- {"do": "Job", "name": "j00", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "priority": 9, "grace_s": 2, "shape": "master", "restarts": true, "replaces_after_s": 2}
- {"do": "Job", "name": "j01", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "grace_s": 5, "shape": "master", "spare": 1}
- {"do": "Rest"}
- {"do": "Job", "name": "j03", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 9, "grace_s": 2, "shape": "master", "run_s": 6, "restarts": true}
- {"do": "Job", "name": "j04", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "priority": 5, "grace_s": 5, "shape": "service", "has_budget": true, "disruptions": 1}
- {"do": "Job", "name": "j06", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 5, "grace_s": 2, "shape": "service", "has_budget": true, "disruptions": 1, "shares_claim": true}
- {"do": "Rest"}
- {"do": "Job", "name": "j07", "team": "team-b", "asked": {"cpu": 2}, "priority": 5, "grace_s": 2, "shape": "master", "restarts": true, "replaces_after_s": 2}
- {"do": "Job", "name": "j09", "team": "team-a", "asked": {"cpu": 1}, "size": 4, "priority": 9, "shape": "service", "spare": 3, "has_budget": true, "disruptions": 2, "shares_claim": true}
- {"do": "Job", "name": "j10", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "grace_s": 5, "shape": "leader", "spare": 1, "run_s": 20}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j11", "team": "team-b", "asked": {"cpu": 1}, "size": 3, "priority": 9, "grace_s": 2, "shape": "master", "spare": 3}
- {"do": "Job", "name": "j12", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 4, "priority": 9, "grace_s": 5, "shape": "leader"}
- {"do": "Rest"}
