"""Prepares a *copy* of a cluster: the objects and the configuration from which a `SimulatedCluster` is built.

1. `options` says which sources and rules a command wants.
2. `reading` reads the sources, and asks the leader for its configuration. Without the leader, `installed_config`
   takes it from the chart's objects.
3. `copy_configs` loads the configuration. `missing_plugins`, `assumed_config` and `assumed_network` adapt it to what
   the command cannot load, and to what the sources lack.
"""
