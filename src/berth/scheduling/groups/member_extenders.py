"""`GroupConsultation`: asks the extenders about each member of a group, before the search.

The search cannot wait for an answer, because it would have to hold room meanwhile. So an extender gets all nodes on
which the member could fit without the other members. Its answer then serves every run of the search.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

import numpy as np

from berth.api.meta import PodUid
from berth.cluster.columns import Rows
from berth.cluster.pods import PodInfo
from berth.config.types import Extender
from berth.framework.interface import EXTENDER, Scores
from berth.framework.profile import Profile
from berth.framework.status import Status, unschedulable
from berth.scheduling.extenders.consultation import Consultation, interested
from berth.scheduling.groups.bounds import shape_of

_NOT_OFFERED: Final = unschedulable("node(s) had no room when the extenders were asked").by(EXTENDER)

MemberReplies = Mapping[str, int | Status]
"""By the name of each offered node: its score, or the reason against it."""


class GroupConsultation(Consultation):
    """It stands for one member after the other.

    Attributes:
        replies: by member. `ask` leaves out the members that have some.
        is_what_if: True during preemption. A node that was too full to be offered then passes, as for single pods.
    """

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._members: dict[PodUid, Consultation | None] = {}
        self.replies: dict[PodUid, MemberReplies] = {}
        self._asking: PodUid | None = None
        self._last_replies: MemberReplies = {}
        self.is_what_if = False

    @property
    def has_begun(self) -> bool:
        return self._asking is not None or bool(self.replies)

    def ask(self, configured: Sequence[Extender], profile: Profile, members: Iterable[PodInfo]) -> None:
        """Raises `Unanswered` until all answers are there, and `CycleError` if a required extender fails."""
        self.is_what_if = False
        for member in (each for each in members if each.uid not in self._members):
            if member.uid != self._asking:
                self.forget()
                self._asking, self.restarts = member.uid, 0
            self._extenders, self.pod = interested(configured, member.pod), member.pod
            if self._extenders and member.uid not in self.replies:
                self.replies[member.uid] = self._replies(profile, member)
            self._members[member.uid] = _Answered(self, self.replies[member.uid]) if self._extenders else None

    def of(self, member: PodInfo) -> Consultation | None:
        return self._members[member.uid]

    def _replies(self, profile: Profile, member: PodInfo) -> MemberReplies:
        if not (self._having("filter") or self._having("prioritize")):
            return {}
        table = self._table
        rows, rejected = self.filter(np.flatnonzero(shape_of(profile, table, [member], table.live_rows()).slots))
        scores = self.prioritize(rows).tolist() if len(rows) > 1 else [0] * len(rows)
        by_row = (*zip(rows.tolist(), scores, strict=True), *rejected.items())
        replies: MemberReplies = {table.name(row): reply for row, reply in by_row}
        if replies != self._last_replies:  # equal members mostly share one copy
            self._last_replies = replies
        return self._last_replies


class _Answered(Consultation):
    """The consultation of one member. Only `bind` still calls an extender."""

    def __init__(self, group: GroupConsultation, replies: MemberReplies) -> None:
        super().__init__(group._extenders, group.pod, group._table, group.steps, group._send)  # noqa: SLF001 - same base
        self._group, self._replies = group, replies

    def filter(self, rows: Rows, nominated: str = "") -> tuple[Rows, dict[int, Status]]:
        del nominated
        if not self._having("filter"):
            return rows, {}
        missing = 0 if self._group.is_what_if else _NOT_OFFERED
        replies = {row: self._replies.get(self._table.name(row), missing) for row in rows.tolist()}
        rejected = {row: reply for row, reply in replies.items() if isinstance(reply, Status)}
        return np.array([row for row in replies if row not in rejected], dtype=np.intp), rejected

    def prioritize(self, rows: Rows) -> Scores:
        return np.array([self._replies.get(self._table.name(row), 0) for row in rows.tolist()], dtype=np.int64)
