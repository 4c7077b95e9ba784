"""`berth simulate`: predicts the effect of changing a cluster's workloads, nodes or scheduler configuration.

Each configuration runs the real scheduler core in its own `SimulatedCluster`, which variables call `world`. The
*sources* are the command's inputs, such as manifests or a dump. *Notes* are caveats that are shown with the result.
A *run* is the simulation of one configuration. A *tenant queue* is a team's quota object, such as a Volcano Queue.

Read the modules in this order:

1. `scenario` has the requested changes, and `results` has the output, whose JSON fields are a public format.
2. `scenario_run` runs one scenario. `simulation`, the entry point, does so for each configuration.
3. `delayed_arrivals`, `history` and `table_jobs` prepare workloads that arrive and finish over time.
4. `utilization_and_waits` measures such runs, using `device_time`, `job_times`, `job_statistics` and `teams`.

Most other modules compute one section of the result. `sizing` implements `berth size` on top of `scenario_run`.

The nearest equivalent is the cluster-capacity tool of kubernetes-sigs, which answers the question of ``--until-full``.
"""
