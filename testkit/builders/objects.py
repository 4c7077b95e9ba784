"""Builders of clusters and plugin handles. Pods and nodes come from `berth.testing`."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

import numpy as np
from testkit.builders.config import forced_gates, row_of

from berth.api.node import Node
from berth.api.pod import (
    Pod,
)
from berth.api.requests import RequestRules
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Rows
from berth.core.cluster.stores import kinds
from berth.core.cluster.stores.objects import Kind
from berth.core.framework.handle import ClaimWriter, Handle, ObjectWriter, PodBinder
from berth.core.scheduling.profiles import Subscriptions

ALL_KINDS: tuple[Kind[Any], ...] = tuple(each for each in vars(kinds).values() if isinstance(each, Kind))


def a_cluster(nodes: Iterable[Node] = (), pods: Iterable[Pod] = (), *, minor: str = "1.37") -> Cluster:
    """A cluster of these nodes, with these pods on them, that counts as Kubernetes *minor* does."""
    totals = row_of(minor).behaviours.resize_footprint_is_max_of_totals
    cluster = Cluster(RequestRules(use_status=True, resize_by_totals=totals))
    for node in nodes:
        cluster.set_node(node)
    for pod in pods:
        cluster.add_pod(pod)
    return cluster


def a_handle(
    cluster: Cluster | None = None,
    *,
    minor: str = "1.37",
    gates: Mapping[str, bool] | None = None,
    binder: PodBinder | None = None,
    writer: ObjectWriter | None = None,
    claim_writer: ClaimWriter | None = None,
    clock: Callable[[], float] | None = None,
    stopwatch: Callable[[], float] | None = None,
) -> Handle:
    """A plugin handle for Kubernetes *minor*. *gates* override the default feature gates."""
    row = row_of(minor)
    return Handle(
        cluster=a_cluster(minor=minor) if cluster is None else cluster,
        gates=forced_gates(row, gates or {}),
        behaviours=row.behaviours,
        binder=binder,
        writer=writer,
        claim_writer=claim_writer,
        clock=clock,
        stopwatch=stopwatch,
    )


def started[P](factory: Callable[..., P], *arguments: Any) -> P:
    """A plugin that follows its cluster, for use without a scheduler. The last argument is the handle."""
    plugin = factory(*arguments)
    Subscriptions(arguments[-1].cluster).update([plugin])
    return plugin


def rows_of(cluster: Cluster, names: Iterable[str] | None = None) -> Rows:
    """The rows of the nodes of these names, in their order; of all nodes if None. Read only, as in a cycle."""
    if names is None:
        return cluster.table.live_rows()
    found = {name: cluster.table.row_of(name) for name in names}
    missing = [name for name, row in found.items() if row is None]
    if missing:
        raise ValueError(f"no nodes of these names: {missing}")
    rows = np.array(list(found.values()), dtype=np.intp)
    rows.flags.writeable = False
    return rows
