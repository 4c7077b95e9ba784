"""Detects when Berth's placeholder pods keep another scheduler's pod off a node.

A placeholder never runs. It is nominated to a node, so that the other scheduler leaves those resources to one of
Berth's pods. Berth's own filters ignore placeholders, so this module evaluates the nodes as the other scheduler sees
them. It counts that scheduler's nominations and the placeholders. It omits Berth's nominations and unfinished bindings,
which would count the same resources twice.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.meta import ObjectMeta
from berth.api.placeholders import FOR_POD
from berth.api.pod import Pod
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pods import PodInfo
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.profile import Profile
from berth.core.plugins.gang_plugins import GANG_PLUGINS
from berth.core.registry import IN_TREE
from berth.tools.explain.document import KEPT_ROOM, Because
from berth.tools.explain.formatting import OTHER_TEAM, Viewer, listed
from berth.tools.explain.nodes.filter_rejections import Obstacle

IS_PLACEHOLDER: Final = "placeholder"

_ABOVE_ALL: Final = 2**31 - 1  # above every PriorityClass, so a pod with this priority ignores all nominations
_POD_KEY: Final = re.compile(r"([-a-z0-9]{1,63})/([-.a-z0-9]{1,253})")
_OF_KUBE_SCHEDULER: Final = IN_TREE.keys() - {"CapacityScheduling", *GANG_PLUGINS.values()}
_UNNAMED: Final = "an unknown pod"


def placeholder_text(placeholder: Pod) -> str:
    """Return a clause such as "is a placeholder with which Berth reserves resources on node-1 for team/train-0".

    A placeholder is a pod that never runs, and keeps other schedulers from using a node's resources. No name is
    redacted, because whoever can read the placeholder can read all these facts in it.
    """
    node = placeholder.status.nominated_node_name
    if not node:  # anybody can write the annotation, so only a nomination makes it credible
        return "is a placeholder that reserves nothing, because it has no nominated node; it never runs"
    mirrored = _mirrored(placeholder)
    name = mirrored.key if mirrored else _UNNAMED
    return f"is a placeholder with which Berth reserves resources on {node} for {name}; it never runs"


def of_placeholders(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> Obstacle | None:
    """Return a cause if another scheduler's *pod* would fit on a node but for Berth's placeholder pods, or else None.

    A placeholder never runs. It is nominated to a node, so that the other scheduler leaves those resources to one of
    Berth's pods. Gated pods always get None. Call this function inside ``with dry_runs.asking()``.
    """
    cluster = dry_runs.cluster
    placeholders = _competing_nominations(
        cluster, pod, ((each, each.status.nominated_node_name) for each in cluster.placeholders.values())
    )
    if not placeholders or pod.spec.scheduling_gates:
        return None
    nominations = cluster.nominations
    nominated = _competing_nominations(
        cluster, pod, ((each.pod, nominations.node_of(each.uid) or "") for each in nominations.pods())
    )
    with dry_runs.suppose(without=_being_bound(cluster, placeholders), added=nominated):
        nodes = _fitting_nodes(dry_runs, pod)
        blocking = [each.pod for each in placeholders if each.pod.spec.node_name in nodes]
        with dry_runs.suppose(added=placeholders):
            if not blocking or _fitting_nodes(dry_runs, pod):
                return None
    return _obstacle(pod, blocking, viewer)


def _obstacle(pod: Pod, blocking: Sequence[Pod], viewer: Viewer) -> Obstacle:
    node, *others = sorted({each.spec.node_name for each in blocking})
    mirrored = (_mirrored(each) for each in blocking if each.spec.node_name == node)
    names = sorted({viewer.pod(each, pod.metadata.namespace) if each else _UNNAMED for each in mirrored})
    clause = f"it would fit on {viewer.nodes([node])}, but Berth has reserved those resources for {listed(names)}"
    more = (f"resources are also reserved on {viewer.nodes(others)}",) if others else ()
    subject = next((each for each in names if each not in (OTHER_TEAM, _UNNAMED)), "")
    advice = "wait until Berth has used or released the reservation"
    return Obstacle(Because(KEPT_ROOM, subject=subject), clause, advice, more=more)


def _mirrored(placeholder: Pod) -> Pod | None:
    """Return a name-only stub of the pod for which *placeholder* reserves a node, or None if it names no valid pod."""
    found = _POD_KEY.fullmatch(placeholder.metadata.annotations.get(FOR_POD, ""))
    return Pod(metadata=ObjectMeta(namespace=found[1], name=found[2])) if found else None


def _competing_nominations(cluster: ClusterView, pod: Pod, nominations: Iterable[tuple[Pod, str]]) -> list[PodInfo]:
    """Return the nominated pods that count against *pod*: those of the same scheduler with at least its priority.

    *nominations* are (pod, node name) pairs. Each returned pod is assigned to its nominated node.
    """
    return [
        cluster.info(other).on(node)
        for other, node in nominations
        if other.spec.scheduler_name == pod.spec.scheduler_name and other.priority >= pod.priority
        if other.uid != pod.uid and cluster.node(node) and not cluster.placed(other.uid)
    ]


def _being_bound(cluster: ClusterView, placeholders: Sequence[PodInfo]) -> list[PodInfo]:
    """Return the pods that are already assumed or bound on the node that a placeholder pod reserves for them.

    Such a pod and its placeholder would count the same resources twice. An assumed pod looks bound in a dump, so every
    pod that is not Running yet is included.
    """
    wanted = {(each.pod.spec.node_name, each.pod.metadata.annotations.get(FOR_POD)) for each in placeholders}
    rows = {node: row for node, _ in wanted if (row := cluster.table.row_of(node)) is not None}
    near = ((node, each) for node, row in rows.items() for each in cluster.table.pods(row).values())
    return [each for node, each in near if (node, each.key) in wanted and each.pod.status.phase != "Running"]


def _fitting_nodes(dry_runs: DryRunScheduler, pod: Pod) -> set[str]:
    """Return the names of the nodes on which the pod passes all filters, ignoring the pods nominated to them."""
    info = dry_runs.cluster.info(replace(pod, spec=replace(pod.spec, priority=_ABOVE_ALL)))
    verdicts = dry_runs.verdicts_in(_profile(dry_runs, pod), info)
    passed = (rows for rows, rejections in verdicts.kinds() if not (rejections or verdicts.of_pod))
    return {verdicts.table.name(row) for rows in passed for row in rows.tolist()}


def _profile(dry_runs: DryRunScheduler, pod: Pod) -> Profile:
    """Return the profile with which to filter nodes for *pod*.

    If the pod belongs to another scheduler, use Berth's first profile, reduced to the filters of kube-scheduler.
    """
    if own := dry_runs.profiles.get(pod.spec.scheduler_name):
        return own
    fallback = next(iter(dry_runs.profiles.values()))
    return replace(
        fallback,
        pre_filter=tuple(each for each in fallback.pre_filter if each.name in _OF_KUBE_SCHEDULER),
        filter=tuple(each for each in fallback.filter if each.name in _OF_KUBE_SCHEDULER),
    )
