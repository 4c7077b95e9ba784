"""Chooses the node for one pod, by running PreFilter, Filter, PreScore and Score.

This is the equivalent of kube-scheduler's ``schedulePod``, with two differences for speed. A plugin evaluates many
nodes in one call, as an array of *node rows* (indexes into the node table). And pods that look the same to a plugin
share cached results, so only changed nodes are evaluated again. A cached result must always equal a fresh one.

Read in this order:

1. `find_nodes` has the entry point, `NodeFinder.schedule`.
2. `filters` runs the Filter plugins, and `diagnosis` turns their rejections into a `FitError`.
3. `filter_cache` and `score_cache` store results by node. `equivalence_cache` finds the caches for a pod.
4. `nominated_pods` finds the nominated pods that the filters must count.
5. `extender_queries` consults scheduler extenders without blocking the scheduling loop.
6. `single_node_check` checks one pod on one node, outside a scheduling cycle.
"""
