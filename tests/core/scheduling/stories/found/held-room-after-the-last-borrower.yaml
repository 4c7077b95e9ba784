# Q5 loop: a due pod evicts the last borrower. Then held room keeps it out, and the next borrower comes.
features: {"holds": true}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 4, "cpu": 16}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 4, "cpu": 8}}
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 4}}
- {"do": "Job", "name": "j02", "team": "team-a", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "size": 3, "priority": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "j08", "team": "team-b", "asked": {"nvidia.com/gpu": 2, "cpu": 1}, "run_s": 20}
- {"do": "Job", "name": "j09", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 4, "shape": "plain"}
- {"do": "Rest"}
- {"do": "Job", "name": "j11", "team": "team-b", "asked": {"nvidia.com/gpu": 1, "cpu": 1}, "size": 3}
- {"do": "Rest"}
