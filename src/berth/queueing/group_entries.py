"""`GroupEntry`: a group in the queue, with all groups below it.

Source: k8s pkg/scheduler/framework/types.go, ``QueuedPodGroupInfo``.
"""

import enum
import math
from collections.abc import Callable, Sequence
from typing import ClassVar

import msgspec

from berth.api.meta import PodUid
from berth.cluster.groups import Group, GroupKey
from berth.cluster.pods import PodInfo
from berth.framework.events import Registration
from berth.queueing.entries import QueueEntry


class Retry(enum.Enum):
    """The cause of a group's next attempt. Except after an error, a change of its members or objects is one too."""

    AT_ONCE = enum.auto()  # the attempt succeeded, and members may be left
    ON_EVENT = enum.auto()  # a hint of a rejecting plugin
    ON_EVENT_OR_TIMER = enum.auto()  # also the end of a backoff, because the search may have missed a placement
    ON_CHANGE = enum.auto()  # nothing else, because the group is invalid
    AFTER_ERROR = enum.auto()  # the end of a backoff


class Place(enum.Enum):
    """The state of a group in the queue."""

    GATED = "gated"  # it lacks its object, or members
    ACTIVE = "active"
    PACED = "paced"  # it is woken, but has just failed several times
    BACKOFF = "backoff"
    UNSCHEDULABLE = "unschedulable"
    IN_FLIGHT = "pending"

    @property
    def label(self) -> str:
        """The queue in metrics."""
        return "backoff" if self is Place.PACED else self.value


class StillUnfit(msgspec.Struct, frozen=True):
    """A woken group needs no attempt before *until_s*, unless a hint wakes it again. *plugins* limit its room now."""

    plugins: frozenset[str]
    until_s: float


class GroupEntry(QueueEntry, eq=False, kw_only=True):
    """Its members are those of the last pop: not gated, not terminating, and in the order in which to place them.

    Attributes:
        root: the group at the top.
        by_leaf: the members of each PodGroup.
        needed: for each PodGroup, the number of these members that must be placed together; 0 if it has its minimum.
            For a composite group, the number of children that must have theirs.
        by_spec, by_template: one member of each spec and of each template, for hints.
        planned: the nodes that members had found when the attempt was postponed. They hold no room.
        check_shortfall: set by a failed attempt. If it returns None, the next attempt is due.
        first: a member with the highest priority. It gives the entry its position.
        incumbent_age: the `Group.age` of the oldest incumbent in the tree.
        timer_s: when it leaves its place without an event. If it is gated, when it is reported.
        pace_s, paced_until_s: each failed attempt moves the second on by the first.
        patient_until_s: until then, a group that has run waits for further members.
        has_yielded: since its last attempt, it has waited for a paced group of a better rank.
        has_advanced: its attempt has placed a member for the first time.
        last_event: the number of cluster events before its attempt.
        tried, reported: the state of the tree at the last attempt, and at the last report. They are only compared.
    """

    is_group: ClassVar[bool] = True

    root: Group
    by_leaf: dict[GroupKey, tuple[PodInfo, ...]] = msgspec.field(default_factory=dict)
    needed: dict[GroupKey, int] = msgspec.field(default_factory=dict)
    by_spec: tuple[PodInfo, ...] = ()
    by_template: tuple[PodInfo, ...] = ()
    planned: dict[PodUid, str] = msgspec.field(default_factory=dict)
    check_shortfall: Callable[[], StillUnfit | None] | None = None
    place: Place = Place.GATED
    first: PodInfo | None = None
    incumbent_age: tuple[float, int] | None = None
    timer_s: float = math.inf
    pace_s: float = 0.0
    paced_until_s: float = -math.inf
    patient_until_s: float = math.inf
    has_yielded: bool = False
    has_advanced: bool = False
    last_event: int = 0
    tried: object = None
    reported: object = None

    @property
    def info(self) -> PodInfo:
        return self.first or self.members[0]

    @property
    def rank(self) -> tuple[int, tuple[float, int]]:
        """The group with the lesser rank has the first claim to free room."""
        return -self.info.priority, self.incumbent_age or (math.inf, 0)

    @property
    def uid(self) -> PodUid:
        """The key, because members come and go."""
        return PodUid(self.key)

    def distinct_for(self, registration: Registration) -> Sequence[PodInfo]:
        if registration.by_spec:
            self.by_spec = self.by_spec or tuple({pod.spec_template: pod for pod in self.members}.values())
            return self.by_spec
        if registration.by_template:
            self.by_template = self.by_template or tuple({pod.template: pod for pod in self.members}.values())
            return self.by_template
        return self.members
