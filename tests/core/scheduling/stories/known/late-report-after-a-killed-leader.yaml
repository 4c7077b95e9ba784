# needless eviction: Seed 21243. After a change of leader, a late NUMA report lets a pod evict although there is room for it.
features: {"numa_lag_s": 4}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 6}}
- {"do": "Queue", "name": "team-c", "guarantee": {"nvidia.com/gpu": 0}}
- {"do": "KillLeader", "after": 1, "of": "deletion"}
- {"do": "Job", "name": "j08", "team": "team-c", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 2, "spare": 2}
- {"do": "Rest"}
- {"do": "Job", "name": "j10", "team": "team-c", "asked": {"nvidia.com/gpu": 1, "cpu": 2}, "size": 2, "priority": 2000000000, "shape": "plain"}
- {"do": "Wait", "seconds": 0.1}
