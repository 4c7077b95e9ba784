# Room on n0 is held for "old". "young" needs its part of the guarantee, so it waits, although team-a borrows.
features: {"quotas": "Volcano", "gangs": "volcano", "holds": true}
steps:
- {"do": "Queue", "name": "team-a", "guarantee": {"nvidia.com/gpu": 1}}
- {"do": "Queue", "name": "team-b", "guarantee": {"nvidia.com/gpu": 6}}
- {"do": "Node", "name": "n1", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Job", "name": "borrower", "team": "team-a", "asked": {"nvidia.com/gpu": 2}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 6, "cpu": 8}}
- {"do": "Job", "name": "running", "team": "team-b", "asked": {"nvidia.com/gpu": 2}}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "old", "team": "team-b", "asked": {"nvidia.com/gpu": 6}}
- {"do": "Wait", "seconds": 10.0}
- {"do": "Job", "name": "young", "team": "team-b", "asked": {"nvidia.com/gpu": 1}}
- {"do": "Rest"}
