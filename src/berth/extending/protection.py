"""The point `protect`: a plugin preempts as DefaultPreemption does, but spares some pods."""

import math
from collections.abc import Callable, Sequence
from numbers import Real
from typing import TYPE_CHECKING, Annotated, Any

import numpy as np
from msgspec import Meta

from berth.cluster.columns import Mask, Rows
from berth.cluster.nodes import NodeTable
from berth.cluster.objects import Kind
from berth.cluster.pods import PodInfo
from berth.config.plugin_args import DefaultPreemptionArgs
from berth.extending.adapter import Adapter
from berth.extending.answers import wrong_answer
from berth.extending.plugin_base import Args, PluginLink
from berth.extending.views import Pod
from berth.framework.cycle_state import CycleState
from berth.framework.interface import NodeStatuses, PostFilterResult
from berth.framework.status import PluginError, Status
from berth.framework.user_calls import Limits
from berth.plugins.default_preemption.plugin import DefaultPreemption
from berth.plugins.default_preemption.ranking import Ranking

if TYPE_CHECKING:
    from berth.framework.group_interface import GroupPostFilterResult, UnfitGroup


class PreemptionArgs(Args, frozen=True):
    """The arguments of DefaultPreemption, for a plugin with `protect`. A subclass may add more."""

    min_candidate_nodes_percentage: Annotated[int, Meta(ge=0, le=100)] = 10
    min_candidate_nodes_absolute: Annotated[int, Meta(ge=0)] = 100

    def __post_init__(self) -> None:
        if not (self.min_candidate_nodes_percentage or self.min_candidate_nodes_absolute):
            raise ValueError("minCandidateNodesPercentage cannot be zero at the same time as minCandidateNodesAbsolute")


class _ProtectingRanking(Ranking):
    """Also has the PriorityClass and the time of scheduling of each pod, in arrays of shape (rows, ranks)."""

    def __init__(self, table: NodeTable) -> None:
        super().__init__(table)
        self._code_of: dict[str, int] = {}
        self._codes, self._scheduled_s = np.zeros((0, 0), dtype=np.intp), np.zeros((0, 0))
        self._exposed: Mask = np.zeros((0, 0), dtype=np.bool_)

    def protect(self, priority: int, now_s: float, ask: Callable[[list[str]], dict[str, float]]) -> None:
        """Decide which pods `below` may return for this preemptor. *ask* gives the seconds of protected classes."""
        self._update()
        self._match_shapes()
        exposed = self._priorities < priority
        counts = np.bincount(self._codes[exposed], minlength=len(self._code_of))
        for name, seconds in ask([name for name, code in self._code_of.items() if counts[code]]).items():
            exposed &= (self._codes != self._code_of[name]) | (self._scheduled_s <= now_s - seconds)
        self._exposed, self.epoch = exposed, np.packbits(exposed).tobytes()

    def _evictable(self, _priority: int, rows: Rows, /) -> Mask:
        return self._exposed[rows]

    def _sort(self, row: int) -> None:
        super()._sort(row)
        self._match_shapes()
        pods, codes = self._pods[row], self._code_of
        self._codes[row, : len(pods)] = [
            codes.setdefault(each.pod.spec.priority_class_name, len(codes)) for each in pods
        ]
        self._scheduled_s[row, : len(pods)] = [each.scheduled_at_s for each in pods]

    def _match_shapes(self) -> None:
        if self._codes.shape != self._priorities.shape:
            padding = [(0, new - old) for old, new in zip(self._codes.shape, self._priorities.shape, strict=True)]
            self._codes, self._scheduled_s = np.pad(self._codes, padding), np.pad(self._scheduled_s, padding)


class ProtectingAdapter(Adapter):
    """The adapter of a plugin with `protect`."""

    preempts = True

    def __init__(self, plugin: Any, link: PluginLink, points: Sequence[str], limits: Limits) -> None:
        super().__init__(plugin, link, points, limits)
        given = plugin.args if isinstance(plugin.args, PreemptionArgs) else PreemptionArgs()
        args = DefaultPreemptionArgs(**{name: getattr(given, name) for name in PreemptionArgs.__struct_fields__})
        self._ranking = _ProtectingRanking(link.views.table)
        self._preemption = DefaultPreemption(args, link.handle, self._ranking)
        self._preemption.name = self.name

    def kinds(self) -> Sequence[Kind[Any]]:
        return *super().kinds(), *self._preemption.kinds()

    def pre_enqueue(self, pod: PodInfo) -> Status:
        status = self._preemption.pre_enqueue(pod)
        return super().pre_enqueue(pod) if status.ok and hasattr(self.plugin, "pre_enqueue") else status

    def post_filter(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        self._ranking.catch_up(state.progress)
        view = self._view(state, pod)
        try:
            self._ranking.protect(pod.priority, self._link.clock(), lambda names: self._ask(view, names))
        except PluginError as fault:
            raise PluginError(f'running PostFilter plugin "{self.name}": {fault}') from fault
        return self._preemption.post_filter(state, pod, statuses)

    def pod_group_post_filter(self, group: "UnfitGroup") -> "GroupPostFilterResult":
        """The member with the lowest priority stands for the group."""
        view = self._view(CycleState(), min(group.members, key=lambda member: member.priority))
        self._ranking.protect(group.priority, self._link.clock(), lambda names: self._ask(view, names))
        return self._preemption.pod_group_post_filter(group)

    def _ask(self, pod: Pod, class_names: list[str]) -> dict[str, float]:
        def ask() -> dict[str, float]:
            answers = {name: self.plugin.protect(pod, name) for name in class_names}
            return {name: _as_seconds(answer) for name, answer in answers.items() if answer is not None}

        return self._guard.call("PostFilter", pod, ask, {})


def _as_seconds(answer: Any) -> float:
    if type(answer) is bool or not isinstance(answer, Real) or math.isnan(answer) or answer < 0:
        raise wrong_answer("protect", answer, "None, or seconds from 0 to math.inf")
    return float(answer)
