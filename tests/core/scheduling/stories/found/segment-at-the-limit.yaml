# The replacements of its victims took the quota of a segment, whose members were woken one by one.
features: {"gangs": "volcano", "places": ["b0/r0", "b0/r0", "b0/r0", "b0/r0", "b0/r0", "b0/r0"]}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 32, "cpu": 64}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 24}, "limit": {"nvidia.com/gpu": 24}}
- {"do": "Job", "name": "low", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 24, "shape": "plain", "grace_s": 3}
- {"do": "Wait", "seconds": 1}
- {"do": "Job", "name": "hi", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 4}, "size": 8, "priority": 9, "shape": "spark", "segment_size": 8, "has_ranks": true}
- {"do": "Rest"}
