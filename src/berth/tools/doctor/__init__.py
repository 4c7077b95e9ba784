"""The checks of `berth doctor`, which only read the cluster, or write in dry runs.

`checks` lists them in their order, and `doctor_report` formats their findings. A module `*_check` has the logic of one
check. `rbac` lists the permissions that a configuration needs.
"""
