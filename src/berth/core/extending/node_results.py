"""Calls a user's plugin for nodes, and caches the results as far as `Plugin.looks_at` allows.

The core's caches are not enough. They miss when a pod differs in any field that some plugin reads, and then a function
in Python would run for every node.
"""

import math
from collections.abc import Callable, Hashable, Iterable, Mapping
from copy import deepcopy
from itertools import count
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from berth.core.cluster.columns import Rows, grown
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import NodeView
from berth.core.extending.plugin_base import PluginLink
from berth.core.extending.plugin_results import Reason, as_status, wrong_answer
from berth.core.extending.pod_field_cache import ByReads
from berth.core.extending.views import Pod, info_of, reads_of
from berth.core.framework.interface import Rejections
from berth.core.framework.status import SUCCESS, Status

_CACHED_SIGNATURES: Final = 512  # at 5000 nodes, each takes 48 kB for a filter and 96 kB for a score
_OWN_PATHS: Final = frozenset({("uid",), ("pod", "metadata", "name"), ("pod", "metadata", "uid")})
_MOST_REASONS: Final = 32000  # codes are int16


class _Column:
    def __init__(self, number: int, dtype: type[np.generic]) -> None:
        self.number = number
        self.answers = np.zeros(0, dtype=dtype)
        self.versions = np.zeros(0, dtype=np.int32)  # each node's version when its result was cached


class AnswerCache:
    """Caches a plugin's result for each node. Pods share results if they agree in all fields that the plugin read."""

    def __init__(self, link: PluginLink, dtype: type[np.generic]) -> None:
        self._link = link
        self._dtype = dtype
        self._numbers = count()
        self._epoch: Hashable = None
        self._columns = ByReads[_Column](_CACHED_SIGNATURES)
        self._last: tuple[PodInfo, _Column] | None = None  # several columns may match, but a cycle must stay with one

    def signature(self, pod: PodInfo) -> int:
        return self._column(pod).number

    def note_reads(self, pod: Pod) -> None:
        """Restrict the cached answers to pods that equal *pod* in the fields that the plugin has read.

        Call this after each answer that the core caches under `signature`.
        """
        column = self._column(info_of(pod))
        reads = reads_of(pod)
        if reads.isdisjoint(_OWN_PATHS):
            self._columns.put(column, info_of(pod), reads)
        else:
            self._columns.drop(column)
            self._last = None

    def answers(self, pod: Pod, rows: Rows, ask: Callable[[Rows], NDArray[Any] | None]) -> NDArray[Any] | None:
        """Return the answers for *rows*, calling *ask* for the rows that have none. Return None if *ask* does."""
        column = self._column(info_of(pod))
        versions = self._link.views.versions
        if len(column.versions) < len(versions):
            column.versions = grown(column.versions, len(versions))
            column.answers = grown(column.answers, len(versions))
        stale = rows[(column.versions != versions).take(rows)]
        if len(stale):
            answers = ask(stale)
            if answers is None:
                return None
            column.answers[stale] = answers
            column.versions[stale] = versions[stale]
            self.note_reads(pod)
        return column.answers.take(rows)

    def _column(self, pod: PodInfo) -> _Column:
        if (epoch := self._link.epoch()) != self._epoch:
            self._epoch = epoch
            self._columns = ByReads(_CACHED_SIGNATURES)
            self._last = None
        if self._last and self._last[0] is pod:
            return self._last[1]
        column = self._columns.find(pod)
        if column is None:
            column = _Column(next(self._numbers), self._dtype)
            self._columns.put(column, pod, set())
        self._last = pod, column
        return column


class NodeFilter:
    """Calls `filter` or `filter_nodes`, and numbers the reasons.

    Attributes:
        statuses: the meaning of each code.
        until_s: the time of each code that stands for a `not_before`.
    """

    def __init__(self, plugin: Any, link: PluginLink) -> None:
        self._plugin = plugin
        self._link = link
        self._point = "filter" if link.methods.filter else "filter_nodes"
        self._codes: dict[object, int] = {}
        self.statuses: list[Status] = [SUCCESS]
        self.until_s: dict[int, float] = {}

    def trim_codes(self) -> None:
        """Forget all reasons if half of the codes are used. Call this between cycles only.

        Reasons may name pods or nodes, so the codes can run out.
        """
        if len(self.statuses) > _MOST_REASONS // 2:
            self._codes = {}
            self.statuses = [SUCCESS]
            self.until_s = {}
            self._link.changes += 1

    def ask(self, pod: Pod, nodes: NodeView) -> Rejections:
        if nodes.is_what_if and self._link.methods.remove_pod:
            singles = map(nodes.at, np.arange(len(nodes.rows)).reshape(-1, 1))
            return np.concatenate([self._ask(self._with_moves(pod, node), node) for node in singles])
        return self._ask(pod, nodes)

    def _ask(self, pod: Pod, nodes: NodeView) -> Rejections:
        if self._point == "filter":
            ask = self._plugin.filter
            code = self._code
            each = self._link.views.each(nodes)
            return np.array(
                [0 if (answer := ask(pod, node)) is None else code(answer) for node in each], dtype=np.int16
            )
        refusals = self._plugin.filter_nodes(pod, self._link.nodes(nodes))
        if not isinstance(refusals, Mapping | None):
            raise wrong_answer(self._point, refusals, "a dict from reasons to arrays of bool")
        codes = np.zeros(len(nodes.rows), dtype=np.int16)
        for reason, given in reversed(list((refusals or {}).items())):
            mask = np.asarray(given)
            if mask.dtype != np.bool_ or mask.shape != codes.shape:
                raise wrong_answer(self._point, given, f"{len(codes)} of bool for each reason, one for each node")
            if rejection := self._code(reason or ""):
                codes[mask] = rejection
        return codes

    def codes_of(self, statuses: Iterable[Status | None]) -> Rejections:
        """Return the codes of recorded rejections. None stands for an accepted node."""
        codes = [0 if each is None else self._code(Reason(each.code, each.message)) for each in statuses]
        return np.array(codes, dtype=np.int16)

    def _code(self, answer: object) -> int:
        if type(answer) is Reason and self._link.present(answer) is None:
            return 0
        code = self._codes.get(answer) if isinstance(answer, (str, Reason)) else None
        if code is not None:
            return code
        status = as_status(self._point, answer, evictions_help=self._link.views.with_pods)
        is_full = len(self.statuses) >= _MOST_REASONS
        key = Reason(status.code, f"node(s) were rejected by {self._link.name}" if is_full else status.message)
        if key not in self._codes:
            self.statuses.append(Status(key.code, (key.text,)))
            self._codes[key] = len(self.statuses) - 1
        if isinstance(answer, Reason) and answer.until_s < math.inf:
            self.until_s[self._codes[key]] = answer.until_s
        if answer == key.text:
            self._codes[answer] = self._codes[key]
        return self._codes[key]

    def _with_moves(self, pod: Pod, node: NodeView) -> Pod:
        """Return a view of *pod* with a copy of its memo, updated by `remove_pod` and `add_pod` for one node."""
        views = self._link.views
        moved = Pod(info_of(pod), reads_of(pod))
        moved.memo.update(deepcopy(pod.memo))
        before = views.at(node.rows.item())
        (after,) = views.each(node)
        for other in before.pods:
            if other not in after.pods:
                self._plugin.remove_pod(moved, other, after)
        for other in after.pods:
            if other not in before.pods:
                self._plugin.add_pod(moved, other, after)
        return moved
