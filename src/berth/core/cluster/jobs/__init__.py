"""Tracks pod groups and their members, and derives what a gang needs in order to start.

Users declare gangs through several APIs, called *forms*: the built-in PodGroup and CompositePodGroup, the PodGroups of
scheduler-plugins and Volcano, and Kueue's Workload. This package converts them all to one `Group` with a `GroupSpec`.
It places no pods. The nearest equivalent is `podgroupstate.go` in kube-scheduler's cache.

Read in this order:

1. `group_specs`, `custom_group_apis`, `group_kinds`, `kueue_gangs`: the APIs and their conversion.
2. `group`: the state of one group. `groups`: the index that keeps all groups up to date, with `group_trees` and
   `member_counts`. `gang_failures`: the gangs that a failure has stopped. `quota_view`: the interface to quotas.
3. `needed_members`, `segments`: which pending members must start together.
4. `min_resources`, `operator_members`, `expected_growth`: jobs with *late members*, which
   are pods that are created only after the job has started, such as Spark's executors.
5. `seniority`, `submission_time`: the order of pending jobs.
6. `group_wait`, `missing_members`, `unreachable_minimum`: diagnostics.

A pending or placed pod is a member of at most one group. A `Group` can exist without its API object, because pods and
PodGroups arrive in any order.
"""
