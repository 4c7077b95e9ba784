# gang victim: a job that loses all its workers in one preemption goes whole
features: {"quotas": "Volcano", "gangs": "volcano", "extender_ms": 1500}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "low", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "shape": "ray", "spare": 1}
- {"do": "Rest"}
- {"do": "Job", "name": "high", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "priority": 9, "spare": 2}
- {"do": "Rest"}
