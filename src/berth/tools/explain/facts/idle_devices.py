"""Tells idle devices from free ones. A device that no pod requests is idle, and free only if it is not reserved."""

from typing import NamedTuple

import numpy as np

from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.table.node_view import NodeView
from berth.core.plugins.node_resources.shortages import ManyNodes


class IdleDevices(NamedTuple):
    """The idle devices of one node, and how many of them are reserved for a job or a nominated pod."""

    idle: int
    reserved: int


def on_reserved_nodes(cluster: ClusterView, resource: str) -> dict[int, IdleDevices]:
    """Return the idle devices of each node that has a reservation for them, by its index in the node table."""
    wanted = {}
    for name in cluster.nominations.nodes():
        pods = (each for each in cluster.nominations.pods_on(name) if not cluster.placed(each.uid))
        amount = sum(each.asked.get(resource, 0) for each in pods)
        row = cluster.table.row_of(name)
        if amount and row is not None:
            wanted[row] = amount
    if not wanted:
        return {}
    rows = sorted(wanted)
    _, idle = ManyNodes(cluster.table, NodeView(np.array(rows))).allocatable_and_free(resource)
    amounts = zip(rows, idle.clip(min=0).tolist(), strict=True)
    return {row: IdleDevices(amount, min(amount, wanted[row])) for row, amount in amounts}


def idle_text(cluster: ClusterView, resource: str, idle: int, total: int, cordoned: int = 0) -> str:
    """Say how many of the cluster's *total* devices are idle, and how many of those are reserved.

    *cordoned* of the *idle* devices are on cordoned nodes, and do not count. The text never says "free", because a copy
    of a cluster does not know the running scheduler's reservations.
    """
    usable = idle - cordoned
    amount = f"only {usable}" if usable else "none"
    place = " outside cordoned nodes" if cordoned else ""
    text = f"{amount} of the cluster's {total} {'are' if usable > 1 else 'is'} idle{place}"
    by_row = on_reserved_nodes(cluster, resource)
    reserved = sum(each.reserved for row, each in by_row.items() if not cluster.table.node(row).spec.unschedulable)
    if not reserved:
        return text
    if reserved == usable:
        return f"{text}, and {'that one is' if usable == 1 else 'those are'} reserved"
    return f"{text}, of which {reserved} {'is' if reserved == 1 else 'are'} reserved"
