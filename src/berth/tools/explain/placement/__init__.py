"""Explains why a bound pod is on a node where its owner does not expect it, or where it cannot run.

Example: two replicas share a node, although their anti-affinity should keep them apart. Its selector has a typo, so the
rule selects no pod. A table of scores does not show that.

`bound_pod` has the facts that all checks share, whose result is a `Misplacement`. `rule_checks` runs the checks of
`inter_pod_checks` and `node_checks`, which need only the scheduler's cache, and so also run in the leader.
`unsuitable_node` interprets the kubelet's errors. A check only proposes edits: `remedies.placement_edits` tests them.
"""
