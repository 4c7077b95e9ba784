# budget: catches a planted fault. "urgent" must evict "open", although "guarded" is less important.
features: {"quotas": "none"}
steps:
- {"do": "Node", "name": "n0", "offered": {"nvidia.com/gpu": 2, "cpu": 8}}
- {"do": "Job", "name": "open", "team": "free", "asked": {"nvidia.com/gpu": 1}, "priority": 5, "shape": "plain"}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "guarded", "team": "free", "asked": {"nvidia.com/gpu": 1}, "shape": "plain", "has_budget": true}
- {"do": "Wait", "seconds": 1.0}
- {"do": "Job", "name": "urgent", "team": "free", "asked": {"nvidia.com/gpu": 1}, "priority": 9}
- {"do": "Rest"}
