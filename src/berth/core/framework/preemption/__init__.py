"""The search for victims, which all preempting plugins share.

A plugin gives an `Evaluator` its `PreemptionPolicy`. The policy says which pods may go, and ranks them. The evaluator
does a dry run on all nodes and picks the node with the smallest loss. `berth.core.scheduling.evicting` then evicts.

    evaluator        a single pod: eligibility, dry_run, pick_node
    group_evaluator  a group of pods: eligibility, group_victims, group_reprieve
    victim_choice    makes the plans of both keep the rules of quotas; pod_victims proposes those of a pod
    ranking          the pods of each node as arrays, which the policy judges
    victim_units     victims that belong to groups

Source: k8s pkg/scheduler/framework/preemption.
"""
