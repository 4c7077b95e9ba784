"""`GroupConsultation`: asks the extenders about each member of a group, before the search.

The search cannot wait for an answer, because it would have to hold room meanwhile. So an extender gets all nodes on
which the member could fit without the other members. Its answer then serves every run of the search.

If the search ends with victims, the extenders are also asked about the full nodes, and about these victims. Their
refusals join the answers, and the search runs again.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import Any, Final

import numpy as np
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.cluster.columns import Mask, Rows
from berth.cluster.pods import PodInfo
from berth.config.types import Extender
from berth.framework.group_interface import GroupPostFilterResult
from berth.framework.interface import EXTENDER, Scores, Victims
from berth.framework.profile import Profile
from berth.framework.status import Code, PluginError, Status, unschedulable
from berth.scheduling.extenders.consultation import Consultation, Unanswered, interested
from berth.scheduling.filters import CycleError
from berth.scheduling.groups.bounds import shape_of

_NOT_OFFERED: Final = unschedulable("node(s) had no room when the extenders were asked").by(EXTENDER)
_VICTIMS_REFUSED: Final = unschedulable("node(s) had victims that an extender did not accept").by(EXTENDER)
_ONLY_FREE_ROOM: Final = unschedulable("node(s) had too little room beside pods that an extender keeps").by(EXTENDER)
_LIFTED_BY_EVICTIONS: Final = ("NodeResourcesFit", "NodePorts")
_MOST_PLANS: Final = 8  # per attempt; each costs a search for victims

MemberReplies = Mapping[str, int | Status]
"""By the name of each offered node: its score, or the reason against it."""


class GroupConsultation(Consultation):
    """It stands for one member after the other.

    Attributes:
        replies: by member. `ask` leaves out the members that have some.
        is_what_if: True during preemption. A node without a reply then passes.
    """

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._members: dict[PodUid, Consultation | None] = {}
        self.replies: dict[PodUid, MemberReplies] = {}
        self._asking: Hashable = None
        self._last_replies: MemberReplies = {}
        self.is_what_if = False
        self._num_plans = 0
        self._asked_about_full_nodes = set[PodUid]()
        self._unreviewed: list[tuple[PodInfo, str, Victims]] = []
        self._accepted: dict[tuple[bytes, str], set[PodUid]] = {}  # victims, by the member's spec and node

    @property
    def has_begun(self) -> bool:
        return self._asking is not None or bool(self.replies or self._num_plans)

    def ask(self, configured: Sequence[Extender], profile: Profile, members: Sequence[PodInfo]) -> None:
        """Raises `Unanswered` until all answers are there, and `CycleError` if a required extender fails."""
        self.is_what_if = False
        for member in (each for each in members if each.uid not in self._members):
            self._turn_to(configured, member, "room")
            if self._extenders and member.uid not in self.replies:
                self._store(member, self._replies(profile, member))
            self._members[member.uid] = _Answered(self) if self._extenders else None
        for member in (it for it in members if self._num_plans and it.uid not in self._asked_about_full_nodes):
            self._turn_to(configured, member, "full nodes")
            if self._having("filter"):
                self._ask_about_full_nodes(profile, member)
            self._asked_about_full_nodes.add(member.uid)
        while self._unreviewed:
            self._turn_to(configured, self._unreviewed[-1][0], "victims")
            self._ask_about_victims(profile, members, *self._unreviewed[-1])
            self._unreviewed.pop()

    def review(self, configured: Sequence[Extender], members: Sequence[PodInfo], plan: GroupPostFilterResult) -> None:
        """Returns if the extenders have accepted *plan*. Otherwise it raises like `ask`, which then asks them."""
        victims: dict[str, list[PodInfo]] = {}
        for victim in sorted(plan.victims, key=lambda each: -each.priority):
            victims.setdefault(victim.pod.spec.node_name, []).append(victim)
        lacks_filter, unreviewed = False, {}
        for member in (each for each in members if each.uid in plan.nominations):
            extenders, name = interested(configured, member.pod), plan.nominations[member.uid]
            if member.uid not in self._asked_about_full_nodes and name not in self.replies.get(member.uid, ()):
                lacks_filter |= any(each.filter_verb for each in extenders)
            key, pods = (member.spec_template, name), tuple(victims.get(name, ()))
            if pods and any(each.preempt_verb for each in extenders) and self._accepted.get(key) != _uids(pods):
                unreviewed[key] = member, name, Victims(pods, min(plan.violations, len(pods)))
        if lacks_filter or unreviewed:
            if self._num_plans >= _MOST_PLANS:
                raise CycleError(f"no set of victims was agreed with the extenders in {_MOST_PLANS} tries")
            self._num_plans, self._unreviewed = self._num_plans + 1, list(unreviewed.values())
            raise Unanswered({})

    def of(self, member: PodInfo) -> Consultation | None:
        return self._members[member.uid]

    def rejects_all(self, members: Sequence[PodInfo], rows: Rows) -> Mask:
        """Shape (len(rows),): True where each of the *members* is rejected."""
        names = list(map(self._table.name, rows.tolist()))
        rejected = set(names)
        for replies in _distinct(self.replies.get(each.uid, {}) for each in members):
            rejected = {name for name in rejected if self.is_rejection(replies.get(name))}
        return np.array([name in rejected for name in names], dtype=np.bool_)

    def is_rejection(self, reply: int | Status | None) -> bool:
        return isinstance(reply, Status) and not (self.is_what_if and reply == _ONLY_FREE_ROOM)

    def protected_pods(self) -> set[PodUid]:
        """The pods on the nodes of which members may use only the free room."""
        all_replies = _distinct(self.replies.values()) if self._may_refuse_victims() else ()
        names = {name for replies in all_replies for name, reply in replies.items() if reply == _ONLY_FREE_ROOM}
        return {uid for row in map(self._table.row_of, names) if row is not None for uid in self._table.pods(row)}

    def _may_refuse_victims(self) -> bool:
        return any(each and each.preempts for each in self._members.values())

    def _turn_to(self, configured: Sequence[Extender], member: PodInfo, subject: str) -> None:
        if (asking := (member.uid, subject, self._num_plans)) != self._asking:
            self.forget()
            self._asking, self.restarts = asking, 0
        self._extenders, self.pod = interested(configured, member.pod), member.pod

    def _store(self, member: PodInfo, replies: MemberReplies) -> None:
        if replies != self._last_replies:  # equal members mostly share one copy
            self._last_replies = replies
        self.replies[member.uid] = self._last_replies

    def _suitable_rows(self, profile: Profile, member: PodInfo) -> Rows:
        return np.flatnonzero(shape_of(profile, self._table, [member], self._table.live_rows()).slots)

    def _replies(self, profile: Profile, member: PodInfo) -> MemberReplies:
        if not (self._having("filter") or self._having("prioritize")):
            return {}
        rows, rejected = self.filter(self._suitable_rows(profile, member))
        scores = self.prioritize(rows).tolist() if len(rows) > 1 else [0] * len(rows)
        by_row = (*zip(rows.tolist(), scores, strict=True), *rejected.items())
        return {self._table.name(row): reply for row, reply in by_row}

    def _ask_about_full_nodes(self, profile: Profile, member: PodInfo) -> None:
        """The extender still sees the victims there. So a rejection counts only if evictions cannot lift it."""
        known, name_of = self.replies[member.uid], self._table.name
        lasting = tuple(each for each in profile.filter if each.name not in _LIFTED_BY_EVICTIONS)
        rows = self._suitable_rows(replace(profile, filter=lasting), member).tolist()
        _, rejected = self.filter(np.array([row for row in rows if name_of(row) not in known], dtype=np.intp))
        ruled_out: MemberReplies = {
            name_of(row): it for row, it in rejected.items() if it.code is not Code.UNSCHEDULABLE
        }
        self._store(member, {**known, **ruled_out})

    def _ask_about_victims(
        self, profile: Profile, members: Sequence[PodInfo], member: PodInfo, name: str, victims: Victims
    ) -> None:
        """The answer holds for all members of this spec. Other victims count as a refusal: they have no proof."""
        row, uids = self._table.row_of(name), _uids(victims.pods)
        is_outdated = row is None or not uids <= self._table.pods(row).keys()
        if is_outdated or isinstance(self.replies.get(member.uid, {}).get(name), Status):
            return
        try:
            left = self.preempt({name: victims})
        except PluginError as fault:
            raise CycleError(str(fault)) from fault
        if name in left and _uids(left[name].pods) == uids:
            self._accepted[member.spec_template, name] = uids
            return
        equal = {it.uid: self.replies[it.uid] for it in members if it.spec_template == member.spec_template}
        refusal = _ONLY_FREE_ROOM if row in self._suitable_rows(profile, member) else _VICTIMS_REFUSED
        passing = (each for each in _distinct(equal.values()) if not isinstance(each.get(name), Status))
        changed = {id(replies): {**replies, name: refusal} for replies in passing}
        self.replies.update({uid: changed.get(id(replies), replies) for uid, replies in equal.items()})


def _distinct(all_replies: Iterable[MemberReplies]) -> Iterable[MemberReplies]:
    return {id(each): each for each in all_replies}.values()


def _uids(pods: Sequence[PodInfo]) -> set[PodUid]:
    return {pod.uid for pod in pods}


class _Answered(Consultation):
    """The consultation of one member. Only `bind` still calls an extender."""

    def __init__(self, group: GroupConsultation) -> None:
        super().__init__(group._extenders, group.pod, group._table, group.steps, group._send)  # noqa: SLF001 - same base
        self._group = group

    def filter(self, rows: Rows, nominated: str = "") -> tuple[Rows, dict[int, Status]]:
        del nominated
        known, filters = self._group.replies[self.pod.uid], self._having("filter")
        if not (filters or self.preempts):
            return rows, {}
        missing = _NOT_OFFERED if filters and not self._group.is_what_if else 0
        replies = {row: known.get(self._table.name(row), missing) for row in rows.tolist()}
        rejected = {row: reply for row, reply in replies.items() if isinstance(reply, Status)}
        rejected = {row: reply for row, reply in rejected.items() if self._group.is_rejection(reply)}
        return np.array([row for row in replies if row not in rejected], dtype=np.intp), rejected

    def prioritize(self, rows: Rows) -> Scores:
        known = self._group.replies[self.pod.uid]
        replies = map(known.get, map(self._table.name, rows.tolist()))
        return np.array([each if isinstance(each, int) else 0 for each in replies], dtype=np.int64)
