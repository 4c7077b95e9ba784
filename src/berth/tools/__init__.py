"""The logic behind Berth's commands for inspecting, simulating and defragmenting a cluster.

The tools get their scheduling decisions from `berth.core`. They run the core either as a dry run in the *leader* (the
active scheduler process), or on a *cluster copy* (an in-memory simulation, loaded from files or from the API server).

- `sources` loads a cluster's objects, `configs` a configuration, and `copies` both for a copy of the cluster.
- `answers` is the procedure of `kubectl why`, and `doctor` has the checks of `berth doctor`.
- `explain` says why a pod is pending, for `kubectl why`, and lists jobs and queues.
- `remedies` searches for remedies: the cheapest changes that get a pending pod scheduled.
- `mover` carries out a plan of pod moves in a real cluster.
- `simulate` predicts the effect of changes to pods, nodes or the configuration.
- `records` writes, reads and replays recordings and dumps of the scheduler.
- `reports` formats the results, and `ui` is the web page.
"""
