# Q3: a due gang needs the room of all members of a borrowed gang, which has a spare member.
features: {"quotas": "Volcano"}
steps:
- {"do": "Node", "name": "n2", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "east", "guarantee": {"nvidia.com/gpu": 7}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}, "parent": "east"}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 3}, "parent": "east"}
- {"do": "Job", "name": "j07", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 2, "run_s": 6}
- {"do": "Job", "name": "j11", "team": "team-b", "asked": {"cpu": 1}, "size": 2, "shape": "mpi"}
- {"do": "Job", "name": "j13", "team": "team-a", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 4}
- {"do": "Rest"}
