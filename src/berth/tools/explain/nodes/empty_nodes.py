"""Compares a pod with each kind of node alone, as if the node ran only its DaemonSets.

A pod with 17 volumes is rejected by a node that can attach 16, with the same message as on a node whose pods have used
up that limit. But neither stopping these pods nor adding an equal node would help it.

`free_resources` makes the same comparison for requests, which needs only arithmetic.
"""

from collections import defaultdict
from collections.abc import Hashable, Mapping
from typing import Final

from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import CSI_NODE
from berth.core.dry_runs import DryRunScheduler
from berth.core.scheduling.dry_run_verdicts import Verdicts

VOLUME_LIMITS: Final = "NodeVolumeLimits"
DEVICES: Final = "DynamicResources"

_MOST_EMPTIED: Final = 16  # nodes; scheduling pauses meanwhile

type ExceededNodes = Mapping[str, frozenset[int]]
"""By plugin, the rows of the nodes whose own limit the pod exceeds."""


def has_limit_rejections(verdicts: Verdicts) -> bool:
    """Return False too if the pod is rejected for all nodes at once, as for a missing claim."""
    return not verdicts.of_pod and (VOLUME_LIMITS in verdicts.codes or DEVICES in verdicts.codes)


def exceeded_nodes(dry_runs: DryRunScheduler, verdicts: Verdicts) -> ExceededNodes:
    """Find the nodes that have too few attachments or devices even for the pod alone. This outdates *verdicts*."""
    rejected = {
        plugin: verdicts.rows[verdicts.codes[plugin] > 0].tolist()
        for plugin in (VOLUME_LIMITS, DEVICES)
        if plugin in verdicts.codes
    }
    nominated = verdicts.nominated.by_row.keys()  # their pods cannot be removed, so these nodes are not judged
    rows = sorted({row for each in rejected.values() for row in each} - nominated)
    cluster = dry_runs.cluster
    occupied = [row for row in rows if _neighbours(cluster, row)]
    examples = _examples(cluster, occupied)
    codes = dry_runs.codes_without(verdicts.pod.pod, [pod for row in examples for pod in _neighbours(cluster, row)])
    judged = examples | {row: [row] for row in set(rows) - set(occupied)}
    return {
        plugin: frozenset(
            row for example in judged.keys() & verdicts.rows[codes[plugin] > 0].tolist() for row in judged[example]
        )
        for plugin in rejected.keys() & codes.keys()
    }


def _neighbours(cluster: ClusterView, row: int) -> list[PodInfo]:
    """Return the pods on a node that may use attachments or devices, and that a new node would not have."""
    pods = cluster.table.pods(row).values()
    users = (each for each in pods if each.volumes or cluster.device_claims.reserved_for(each.uid))
    return [each for each in users if not each.pod.metadata.is_of_daemon_set]


def _examples(cluster: ClusterView, rows: list[int]) -> dict[int, list[int]]:
    """Choose the nodes to empty, each with the nodes that it stands for. Kinds beyond the limit are not judged."""
    if len(rows) <= _MOST_EMPTIED:
        return {row: [row] for row in rows}
    kinds = defaultdict[Hashable, list[int]](list)
    for row in rows:
        kinds[_kind_of(cluster, row)].append(row)
    return {kind[0]: kind for kind in list(kinds.values())[:_MOST_EMPTIED]}


def _kind_of(cluster: ClusterView, row: int) -> Hashable:
    node = cluster.table.node(row)
    name = node.metadata.name
    labels = frozenset(each for each in node.metadata.labels.items() if each[1] != name)
    csi_node = cluster.objects.get(CSI_NODE, name)
    limits = tuple((each.name, each.allocatable) for each in csi_node.spec.drivers) if csi_node else ()
    return labels, limits, frozenset(node.status.allocatable.items())
