"""Runs the extension points of one plugin, and returns the results as plain values."""

from collections.abc import Iterable, Sequence
from typing import Any

import numpy as np
from testkit.builders.objects import rows_of

from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.table.node_view import MovablePods, NodeView, WhatIf
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.events import ClusterEvent, Hint
from berth.core.framework.interface import (
    EnqueueExtensions,
    FilterPlugin,
    PreFilterPlugin,
    PreScorePlugin,
    ScoreNormalizer,
    ScorePlugin,
)
from berth.core.framework.status import SKIP, SUCCESS, Status


def pre_filtered(plugin: object, cluster: Cluster, pod: Pod) -> tuple[Status, frozenset[str] | None]:
    """The answer of PreFilter, and the nodes that it narrows to."""
    assert isinstance(plugin, PreFilterPlugin)
    return plugin.pre_filter(CycleState(), cluster.info(pod))


def judged(plugin: object, cluster: Cluster, pod: Pod, names: Iterable[str] | None = None) -> list[Status]:
    """The Filter status of each node, in the order of *names*. If the plugin skips the pod, all succeed."""
    assert isinstance(plugin, FilterPlugin)
    state = CycleState()
    info = cluster.info(pod)
    rows = rows_of(cluster, names)
    if isinstance(plugin, PreFilterPlugin):
        before = plugin.pre_filter(state, info).status
        if before == SKIP:
            return [SUCCESS] * len(rows)
        if not before.ok:
            return [before] * len(rows)
    codes = plugin.filter(state, info, NodeView(rows))
    assert codes.dtype == np.int16
    assert codes.shape == rows.shape
    return [plugin.rejection(code) if code else SUCCESS for code in codes.tolist()]


def what_if_view(cluster: Cluster, *, added: Sequence[Pod] = (), removed: Sequence[Pod] = ()) -> NodeView:
    """All nodes, after the pods were added to or removed from the nodes that they name."""
    rows = rows_of(cluster)
    pods = [cluster.info(pod) for pod in (*added, *removed)]
    names: list[str] = [cluster.table.name(row) for row in rows.tolist()]
    nodes = np.array([names.index(each.pod.spec.node_name) for each in pods], dtype=np.intp)
    what_if = WhatIf(rows, MovablePods(nodes, np.arange(len(pods)), pods, pods.__getitem__))
    what_if.move(np.arange(len(added)), 1)
    what_if.move(np.arange(len(added), len(pods)), -1)
    return what_if.at(np.arange(len(rows)))


def raw_scores(plugin: object, cluster: Cluster, pod: Pod, names: Iterable[str] | None = None) -> list[int] | None:
    """The raw score of each node, in the order of *names*; None if the plugin skips the pod."""
    scores = _scores(plugin, cluster, pod, names)
    return None if scores is None else scores[1].tolist()


def scored(plugin: object, cluster: Cluster, pod: Pod, names: Iterable[str] | None = None) -> list[int] | None:
    """The normalized score of each node, in the order of *names*; None if the plugin skips the pod."""
    scores = _scores(plugin, cluster, pod, names)
    if scores is None:
        return None
    state, raw = scores
    if isinstance(plugin, ScoreNormalizer):
        raw = plugin.normalize(state, cluster.info(pod), raw)
    return list(raw.tolist())


def _scores(plugin: object, cluster: Cluster, pod: Pod, names: Iterable[str] | None) -> tuple[CycleState, Any] | None:
    assert isinstance(plugin, ScorePlugin)
    state = CycleState()
    info = cluster.info(pod)
    rows = rows_of(cluster, names)
    if isinstance(plugin, PreScorePlugin) and plugin.pre_score(state, info, rows) == SKIP:
        return None
    raw = plugin.score(state, info, rows)
    assert raw.dtype == np.int64
    assert raw.shape == rows.shape
    return state, raw


def hinted(plugin: object, event: ClusterEvent, cluster: Cluster, pod: Pod, old: Any, new: Any) -> Hint | None:
    """The hint for *event*. None if the plugin did not register for it; Queue if it registered without a hint."""
    assert isinstance(plugin, EnqueueExtensions)
    matching = [each for each in plugin.events_to_register() if each.event.matches(event)]
    if not matching:
        return None
    [registration] = matching
    return Hint.QUEUE if registration.hint is None else registration.hint(cluster.info(pod), old, new)
