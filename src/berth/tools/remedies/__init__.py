"""Finds remedies for a pending pod: changes to the pod or the cluster that would get it scheduled.

A FailedScheduling event says why nodes reject a pod, but not what to do about it. This package derives candidate
remedies from the rejections, tests them on a simulated copy of the cluster (the *world*), and ranks those that work by
price, a unitless measure of disruption. It returns kubectl commands, and never writes to the real cluster.

A remedy has three stages:

- A `Candidate` is an untested change with a range of sizes, such as "request 1m to 1999m less CPU".
- A `Change` is that candidate at one size, such as "request 250m less CPU".
- A `Remedy` is the result for the user: changes that work together, with their text, price and commands.

Throughout the package, *members* are the pending pod and the other pending pods of its group. *Rivals* are pending pods
of other workloads that may be scheduled first. A *trial* is a simulation that is rolled back. A *surcharge* is a large
price penalty that ranks a risky or incomplete remedy behind the others.

Read `changes`, `disruption_prices`, `search` and `verification` first. `competing_pods` keeps a trial from
scheduling pods that its change cannot concern. `closest_nodes` selects the rejections from which the `*_candidate` and
`*_candidates` modules, `typos`, `node_edits`, `new_nodes` and `wider_topology` generate candidates. `remedy_builder`
and `commands` format the result. `mistakes` detects common misconfigurations, and `moves` plans the relocation of
running pods. `in_leader_search` is a reduced search that runs inside the scheduler. `file_verification` tests remedies
for manifests that are not applied yet, and `placement_edits` those for bound pods.

Every `Remedy` has been tested with the scheduler's own code, except for waiting for an autoscaler's node. A search
rolls back all its changes to the simulated cluster.

The nearest equivalent in kube-scheduler is the preemption dry run, which tests one kind of change: removing pods.
"""
