"""`berth size`: finds how many identical nodes a set of workloads needs, also to survive a node or zone failure.

Dividing total requests by the node size would ignore fragmentation, affinity, spread constraints and volumes. So each
candidate node count is simulated with the real scheduler core, and estimates only choose where the search starts.

Read the modules in this order:

1. `results`: `Sizing`, the output, whose JSON fields are a public format.
2. `new_cluster`, with `daemons` and `missing_objects`: turns the inputs into the objects of a cluster without nodes.
3. `attempts`, with `node_failures`: `Attempt` simulates one node count. `spare_resources`, with `worst_packing`,
   proves the outcome of many failures without a simulation.
4. `search`: `SizeSearch` searches over node counts. `initial_estimate` and `precreated_pods` make it faster,
   and `search_progress` estimates the work that is left.
5. `flag_suggestions` advises on pods that never fit, and `busiest_moment` implements ``--peak``.

The nearest equivalent is Cluster Autoscaler's BinpackingNodeEstimator, which estimates how many nodes some pods need.
"""
