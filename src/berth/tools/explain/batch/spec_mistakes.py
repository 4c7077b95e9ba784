"""Finds mistakes in a job's spec that a full cluster or queue hides: the job would not start even on empty nodes.

A pod that requests 16 GPUs may be rejected by its quota first. If every node has 8, waiting for quota is pointless.
"""

from collections.abc import Sequence

import numpy as np

from berth.api.pod import Pod
from berth.core.cluster.columns import ABSENT, Amounts
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.nodes import NodeTable
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.batch.network_facts import hard_limits
from berth.tools.explain.cause_kinds import may_pass
from berth.tools.explain.document import Because
from berth.tools.explain.formatting import Viewer, counted, domain_noun, its_group
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.nodes.free_resources import FreeResources, is_larger_than_all_nodes
from berth.tools.explain.nodes.main_rejection import Survey


def spec_mistake(dry_runs: DryRunScheduler, pod: Pod, because: Because, viewer: Viewer) -> Obstacle | None:
    """Return a mistake in the pod's spec that would still block it once the temporary cause *because* is gone.

    The checks cover oversized requests, a missing toleration, and a gang that is too large for its required topology.
    Return None if they find nothing, if *because* is not temporary, or if the pod belongs to an unknown scheduler.
    """
    if pod.spec.scheduler_name not in dry_runs.profiles or not may_pass(because):
        return None
    info = dry_runs.info(pod)
    is_too_large = is_larger_than_all_nodes(dry_runs.cluster.table, info)
    if because.free is None or because.kind == "quota-limit":  # the cause does not come from this pod's filters
        verdicts = dry_runs.verdicts(pod)
        survey = Survey(dry_runs, verdicts, viewer)
        mistake = survey.cause() if is_too_large else survey.missing_toleration()
        if mistake:
            return mistake
        free_resources = FreeResources(dry_runs.cluster, verdicts, viewer)
        if because.kind == "quota-limit" and (oversized := free_resources.oversized_request()):
            return oversized
    return None if is_too_large else _too_large_for_all_domains(dry_runs, pod)


def _too_large_for_all_domains(dry_runs: DryRunScheduler, pod: Pod) -> Obstacle | None:
    group = dry_runs.cluster.group_of(pod)
    level = hard_limits(dry_runs, pod).of_gang
    table = dry_runs.cluster.table
    if group is None or level is None or not len(table):
        return None
    by_spec: dict[bytes, list[PodInfo]] = {}
    for member in dry_runs.needed_with(pod):
        by_spec.setdefault(member.spec_template, []).append(member)
    codes = level.codes[table.live_rows()]
    members_per_domain = np.sum(
        [np.bincount(codes, _slots_if_empty(table, pods)).clip(max=len(pods)) for pods in by_spec.values()], axis=0
    )
    most = int(np.delete(members_per_domain, ABSENT).max(initial=0))
    needed = sum(map(len, by_spec.values()))
    if not 0 < most < needed:
        return None
    noun = domain_noun(level.name)
    clause = f"no {noun} holds {its_group(group)}: even an empty one takes {most} of {counted(needed, 'member')}"
    return Obstacle(Because("group-topology", subject=group.name), clause, advice_on_domain(noun))


def advice_on_domain(noun: str) -> str:
    return f"make the gang smaller, let it use more than one {noun}, or have nodes added to one"


def _slots_if_empty(table: NodeTable, identical_pods: Sequence[PodInfo]) -> Amounts:
    """Estimate how many of the *identical_pods* each node could run if it were empty.

    The estimate is optimistic, so that an outage is not blamed on the job. Taints are ignored, and a node that reports
    0 of a device counts like the largest node. A resource that no node offers is ignored, because DRA may provide it.
    """
    rows = table.live_rows()
    slots = np.array(
        [
            len(identical_pods) * identical_pods[0].required_node_affinity.matches(table.node(row))
            for row in rows.tolist()
        ]
    )
    for name, amount in identical_pods[0].asked.items():
        index = table.resource_index(name) if amount else None
        if index is not None and table.allocatable[index].any():
            offered = table.allocatable[index, rows]
            is_named = np.array([name in table.node(row).status.allocatable for row in rows.tolist()])
            slots = np.minimum(slots, np.where(is_named & (offered == 0), offered.max(), offered) // amount)
    return slots
