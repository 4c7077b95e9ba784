"""DynamicResources: allocates devices from ResourceSlices to a pod's ResourceClaims (dynamic resource allocation).

This package corresponds to kube-scheduler's plugin ``dynamicresources`` together with its allocator. Read it in this
order:

1. `plugin` and `claims`: the extension points, and a pod's state during one attempt.
2. `slices` and `allocated_state`: indexes of the existing and the allocated devices.
3. `allocator` and `device_search`: cached results for all nodes, and the backtracking search on one node.
4. `claim_binding`: the API writes of PreBind.
5. `what_if_devices`: devices in preemption dry runs, and for nominated pods.

Users write the claims, so one claim must not stall the scheduler. `search_time_limit` spreads a slow search over
several time slices. `cel` evaluates device selectors, but only after `cel_cost` has estimated their cost.
`cel_library` gives the evaluator Kubernetes' functions, and `cel_rewrite` changes a selector where the two differ.
"""
