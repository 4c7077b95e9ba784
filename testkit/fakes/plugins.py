"""Scripted plugins, one class per extension point, and profiles made of them."""

import itertools
from collections.abc import Callable, Collection, Hashable, Mapping
from dataclasses import dataclass, field
from typing import Any

import numpy as np
from testkit.builders.objects import a_handle

from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Amounts, Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import MovablePods, NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.config.types import MULTI_POINT, KubeSchedulerProfile, PluginEntry, PluginSet
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import (
    BindPlugin,
    FrameworkPlugin,
    NodeStatuses,
    PermitResult,
    PostFilterResult,
    PreFilterResult,
    QueueSortPlugin,
    Rejections,
    Scope,
    Scores,
    WhatIfFilters,
)
from berth.core.framework.profile import Profile, build_profile
from berth.core.framework.status import SUCCESS, Status, unschedulable

Answer = Status | Exception
"""The status that a plugin returns, or the exception that it raises."""


def said(answer: Answer) -> Status:
    if isinstance(answer, Exception):
        raise answer
    return answer


class Sort:
    """Orders pods by priority, then by arrival."""

    def __init__(self, name: str = "Sort") -> None:
        self.name = name

    def sort_key(self, pod: PodInfo, timestamp_s: float) -> Any:
        return (-pod.priority, timestamp_s)


class Binder:
    """Returns a given status at Bind, and records its calls."""

    def __init__(self, name: str = "Binder", answer: Answer = SUCCESS) -> None:
        self.name = name
        self.answer = answer
        self.bound: list[tuple[str, str]] = []

    async def bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state
        self.bound.append((pod.key, node_name))
        return said(self.answer)


class PreFilter:
    """Answers at PreFilter."""

    def __init__(self, name: str, answer: Answer = SUCCESS, nodes: Collection[str] | None = None) -> None:
        self.name = name
        self.answer = answer
        self.nodes = None if nodes is None else frozenset(nodes)
        self.calls = 0

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        del state, pod
        self.calls += 1
        return PreFilterResult(said(self.answer), self.nodes)


class Filter:
    """Rejects the given nodes, and counts its calls per node.

    Args:
        name: its name.
        cluster: whose nodes.
        rejects: whether a node of this name is rejected for this pod.
        answer: the status of rejected nodes.
        scope: as plugins declare it.
        signs: computes the pod's signature. If None, no two pods are equal.
    """

    def __init__(
        self,
        name: str,
        cluster: Cluster,
        rejects: Callable[[str, PodInfo], bool] = lambda _node, _pod: True,
        *,
        answer: Answer | None = None,
        scope: Scope = Scope.ROW,
        signs: Callable[[PodInfo], Hashable] = lambda _pod: "",
    ) -> None:
        self.name = name
        self.scope = scope
        self.rejects = rejects
        self.answer = answer or unschedulable(f"{name} says no")
        self.signs = signs
        self._table = cluster.table
        self.asked: list[str] = []

    def sign(self, pod: PodInfo) -> Hashable:
        return self.signs(pod)

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del state
        names = [self._table.name(row) for row in nodes.rows.tolist()]
        self.asked += names
        codes = np.fromiter((self.rejects(name, pod) for name in names), dtype=np.int16, count=len(names))
        if isinstance(self.answer, Exception) and codes.any():
            raise self.answer
        return codes

    def rejection(self, code: int) -> Status:
        assert code == 1
        return said(self.answer)

    def asked_of(self) -> list[str]:
        """The names of the nodes asked about since the last call, in order of name."""
        names = sorted(self.asked)
        self.asked = []
        return names


def num_pods(table: NodeTable, nodes: NodeView) -> Amounts:
    return nodes.total(num_pods, table.pod_count.take, lambda _: 1)


class PodCountFilter(Filter):
    """Rejects nodes by their number of pods, also in what-ifs."""

    def __init__(
        self,
        name: str,
        cluster: Cluster,
        rejects: Callable[[int], bool],
        *,
        answer: Answer | None = None,
        scope: Scope = Scope.ROW,
    ) -> None:
        self._counts: dict[str, int] = {}
        super().__init__(name, cluster, lambda node, _pod: rejects(self._counts[node]), answer=answer, scope=scope)

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        names = map(self._table.name, nodes.rows.tolist())
        self._counts = dict(zip(names, num_pods(self._table, nodes).tolist(), strict=True))
        return super().filter(state, pod, nodes)


class PostFilter:
    """Returns a given result at PostFilter, and records the node statuses."""

    def __init__(self, name: str, answer: Answer, nominated: str | None = None) -> None:
        self.name = name
        self.answer = answer
        self.nominated = nominated
        self.told: list[NodeStatuses] = []

    def post_filter(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        del state, pod
        self.told.append(statuses)
        return PostFilterResult(said(self.answer), self.nominated)


class NoStatuses:
    """Node statuses that fail the test if they are read."""

    num_all_nodes = 0

    def get(self, node_name: str) -> Status:
        raise AssertionError(node_name)

    def unschedulable_rows(self) -> Rows:
        raise AssertionError("no node was looked at")

    def cached_message(self, key: Hashable) -> str | None:
        raise AssertionError(key)

    def cache_message(self, key: Hashable, message: str) -> None:
        raise AssertionError(key, message)

    def what_if(self, rows: Rows, pods: MovablePods) -> WhatIfFilters:
        raise AssertionError(rows, pods)


class PreScore:
    """Answers at PreScore."""

    def __init__(self, name: str, answer: Answer = SUCCESS) -> None:
        self.name = name
        self.answer = answer
        self.given: list[list[int]] = []

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        del state, pod
        self.given.append(rows.tolist())
        return said(self.answer)

    def sign(self, pod: PodInfo) -> Hashable:
        del pod
        return ""


class Score:
    """Gives each node a given score, and counts its calls per node."""

    def __init__(
        self,
        name: str,
        cluster: Cluster,
        score: Callable[[str], int] | Mapping[str, int] | Exception,
        *,
        scope: Scope = Scope.ROW,
        signs: Callable[[PodInfo], Hashable] = lambda _pod: "",
    ) -> None:
        self.name = name
        self.scope = scope
        self.signs = signs
        self.scores = score
        self._table = cluster.table
        self.asked: list[str] = []

    def sign(self, pod: PodInfo) -> Hashable:
        return self.signs(pod)

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        del state, pod
        if isinstance(self.scores, Exception):
            raise self.scores
        names = [self._table.name(row) for row in rows.tolist()]
        self.asked += names
        give = self.scores if callable(self.scores) else self.scores.__getitem__
        return np.fromiter((give(name) for name in names), dtype=np.int64, count=len(names))

    def asked_of(self) -> list[str]:
        """The names of the nodes asked about since the last call, in order of name."""
        names = sorted(self.asked)
        self.asked = []
        return names


class NormalizedScore(Score):
    """Also normalizes the highest score to 100, or fails."""

    fault: Exception | None = None

    def normalize(self, state: CycleState, pod: PodInfo, scores: Scores) -> Scores:
        del state, pod
        if self.fault is not None:
            raise self.fault
        highest = int(scores.max(initial=0))
        if highest:
            scores *= 100
            scores //= highest
        return scores


class Reserve:
    """Returns a given status at Reserve, and records its calls in a list that plugins may share."""

    def __init__(self, name: str, answer: Answer = SUCCESS, diary: list[str] | None = None) -> None:
        self.name = name
        self.answer = answer
        self.diary = [] if diary is None else diary

    def reserve(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state, pod
        self.diary.append(f"{self.name} reserves on {node_name}")
        return said(self.answer)

    def unreserve(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        del state, pod
        self.diary.append(f"{self.name} unreserves on {node_name}")


class Permit:
    """Answers at Permit."""

    def __init__(self, name: str, answer: Answer = SUCCESS, timeout_s: float = 10.0) -> None:
        self.name = name
        self.answer = answer
        self.timeout_s = timeout_s
        self.calls = 0

    def permit(self, state: CycleState, pod: PodInfo, node_name: str) -> PermitResult:
        del state, pod, node_name
        self.calls += 1
        return PermitResult(said(self.answer), self.timeout_s)


class PreBind:
    """Answers before and at PreBind."""

    def __init__(self, name: str, answer: Answer = SUCCESS, ahead: Answer = SUCCESS) -> None:
        self.name = name
        self.answer = answer
        self.ahead = ahead
        self.calls = 0

    def pre_bind_pre_flight(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state, pod, node_name
        return said(self.ahead)

    async def pre_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state, pod, node_name
        self.calls += 1
        return said(self.answer)


class PostBind:
    """Records PostBind calls."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.heard: list[tuple[str, str]] = []

    def post_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        del state
        self.heard.append((pod.key, node_name))


class Gate:
    """Answers at PreEnqueue."""

    def __init__(self, name: str, answer: Answer = SUCCESS) -> None:
        self.name = name
        self.answer = answer

    def pre_enqueue(self, pod: PodInfo) -> Status:
        del pod
        return said(self.answer)


@dataclass
class Builder:
    """A factory that hands out one plugin, and remembers the arguments with which it was built."""

    plugin: FrameworkPlugin | ValueError
    args: list[Any] = field(default_factory=list)

    def __call__(self, args: Any, handle: Any) -> FrameworkPlugin:
        del handle
        self.args.append(args)
        if isinstance(self.plugin, ValueError):
            raise self.plugin
        return self.plugin


def registry_of(*plugins: FrameworkPlugin) -> dict[str, Builder]:
    return {plugin.name: Builder(plugin) for plugin in plugins}


def profile_of(
    *plugins: FrameworkPlugin,
    weights: Mapping[str, int] | None = None,
    scheduler_name: str = "default-scheduler",
    percentage_of_nodes_to_score: int | None = None,
) -> Profile:
    """A profile with *plugins* at all their extension points. Adds a queue sort and a bind plugin if missing."""
    basics: list[FrameworkPlugin] = [] if any(isinstance(plugin, QueueSortPlugin) for plugin in plugins) else [Sort()]
    if not any(isinstance(plugin, BindPlugin) for plugin in plugins):
        basics.append(Binder())
    everyone = (*plugins, *basics)
    enabled = tuple(PluginEntry(plugin.name, (weights or {}).get(plugin.name, 0)) for plugin in everyone)
    config = KubeSchedulerProfile(
        scheduler_name, percentage_of_nodes_to_score, plugins={MULTI_POINT: PluginSet(enabled)}
    )
    return build_profile(config, registry_of(*everyone), a_handle())


class Timer:
    """Records the plugin, extension point and result of each timing."""

    def __init__(self) -> None:
        ticks = itertools.count()
        self.stopwatch: Callable[[], float] = lambda: float(next(ticks))
        self.ran: list[tuple[str, str, str]] = []

    def plugin_ran(self, plugin: str, point: str, status: str, seconds: float) -> None:
        assert seconds > 0
        self.ran.append((point, plugin, status))
