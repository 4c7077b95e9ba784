"""`GroupEntry`: the scheduling queue's item for a PodGroup, or for a composite group with all its descendants.

Source: k8s pkg/scheduler/framework/types.go, ``QueuedPodGroupInfo``.
"""

import enum
import math
from collections.abc import Sequence
from typing import ClassVar

import msgspec
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import GroupKey
from berth.core.cluster.pods import PodInfo
from berth.core.framework.events import Registration
from berth.core.queueing.entries import QueueEntry


class Retry(enum.Enum):
    """The condition for a pod group's next scheduling attempt.

    Except after an error, a change of the group's members or spec also requeues it.
    """

    AT_ONCE = enum.auto()  # the attempt succeeded, and members may be left
    ON_EVENT = enum.auto()  # a hint of a rejecting plugin
    ON_EVENT_OR_TIMER = enum.auto()  # also the end of a backoff, because the search may have missed a placement
    ON_CHANGE = enum.auto()  # nothing else, because the group is invalid
    AFTER_ERROR = enum.auto()  # the end of a backoff


class GroupEntry(QueueEntry, eq=False, kw_only=True):
    """The scheduling queue's item for a PodGroup, or for a composite group with all its descendants.

    `members` has the pods of the current or last attempt, in placement order, without gated and terminating pods.

    Attributes:
        root: the top-level group.
        by_leaf: the members of each PodGroup.
        needed: for each PodGroup, the number of members that must be placed together; 0 if it has its minimum. For a
            composite group, the number of children that must reach theirs.
        by_spec, by_template: one member per distinct spec or template, so that a queueing hint runs once for each.
        planned: the node to try first for each member, from a suspended search or from the group's reservation.
        first: a member with the highest priority, which determines the group's queue position.
        complete_s: the creation time of the newest member when the group first had enough members.
        size: the number of waiting members at the last count.
        partially_bound_age: the `Group.age` of the oldest gang that is partially bound, or that a failure has just
            stopped. None if there is none. Such entries are tried before others of their priority.
        is_admitted: the group has enough members for an attempt. This is unrelated to quotas.
        has_changed: the members or specs have changed since the last attempt.
        goes_whole: the next attempt must place the gang in a single scheduling cycle, and not in chunks.
        only_needed: the next attempt places no member beyond the gang's minimum, or beyond *num_guaranteed*.
        num_guaranteed: how many more members each group of a running gang may place without borrowing.
        has_advanced: the current attempt has placed a member that has no earlier failure, such as a failed binding.
        has_yielded: the group has already let a rate-limited group go first, which it does once per attempt.
        has_idle_report: the task that publishes the group's status is idle, and must be notified if no member is left.
        retry: the condition for the next attempt.
        paced_until_s: the rate limiter's state, which each attempt without progress advances; see `GroupRetryLimiter`.
        patient_until_s: until then, a started elastic group waits for its full minimum. Later, fewer members suffice.
        report_at_s: when to tell users that the group still has too few members.
        tried, reported: snapshots of the group at the last attempt and the last status message, to detect changes.
    """

    is_group: ClassVar[bool] = True

    root: Group
    by_leaf: dict[GroupKey, tuple[PodInfo, ...]] = msgspec.field(default_factory=dict)
    needed: dict[GroupKey, int] = msgspec.field(default_factory=dict)
    by_spec: tuple[PodInfo, ...] = ()
    by_template: tuple[PodInfo, ...] = ()
    planned: dict[PodUid, str] = msgspec.field(default_factory=dict)
    first: PodInfo | None = None
    complete_s: float = -math.inf
    size: int = 0
    partially_bound_age: tuple[float, int] | None = None
    is_admitted: bool = False
    is_in_flight: bool = False
    has_changed: bool = False
    goes_whole: bool = False
    only_needed: bool = False
    num_guaranteed: int = 0
    has_advanced: bool = False
    has_yielded: bool = False
    has_idle_report: bool = False
    retry: Retry = Retry.AT_ONCE
    paced_until_s: float = -math.inf
    patient_until_s: float = math.inf
    report_at_s: float = math.inf
    tried: object = None
    reported: object = None

    @property
    def info(self) -> PodInfo:
        return self.first or self.members[0]

    @property
    def pod(self) -> Pod:
        return (self.members[0] if self.members else self.info).pod  # `members` is empty before the first attempt

    @property
    def profile(self) -> str:
        return self.pod.spec.scheduler_name

    @property
    def is_resize(self) -> bool:
        return False  # each member is resized alone

    @property
    def sort_info(self) -> PodInfo:
        """The member that represents this group in the QueueSort plugin.

        If the group has a PriorityClass with a different priority, the result is a copy of the member with that
        priority.
        """
        info = self.info
        priority = self.root.spec.order_priority
        if priority is None or priority == info.priority:
            return info
        return PodInfo(replace(info.pod, spec=replace(info.pod.spec, priority=priority)), info.rules, info.facts)

    @property
    def since_s(self) -> float:
        """The time since which the group counts as waiting: usually since it first had enough members.

        Late members, such as Spark executors, inherit their driver's time. Otherwise all pending drivers would be
        scheduled before them.
        """
        queued_s = self.initial_attempt_timestamp_s or self.timestamp_s
        return min(queued_s, self.job_since_s, max(super().since_s, self.complete_s + 1))

    @property
    def backoff_count(self) -> int:
        """The number of consecutive errors. Rejections cause no backoff, because `GroupRetryLimiter` handles them."""
        return self.consecutive_errors_count

    @property
    def uid(self) -> PodUid:
        """The group's queue key, used in place of a pod uid. A member's uid would change as members come and go."""
        return PodUid(self.key)

    def set_members(self, members: tuple[PodInfo, ...]) -> None:
        self.members = members
        self.first = members[0]
        self.by_spec = ()
        self.by_template = ()

    def note_success(self) -> None:
        self.unschedulable_count = 0
        self.consecutive_errors_count = 0
        self.patient_until_s = math.inf

    def compute_hint_keys(self) -> None:
        """Set unique cache keys, so that a group never reuses another entry's queueing hint result."""
        self.template_key = self.spec_key = self.key.encode()

    def distinct_for(self, registration: Registration) -> Sequence[PodInfo]:
        if registration.by_spec:
            self.by_spec = self.by_spec or tuple({pod.spec_template: pod for pod in self.members}.values())
            return self.by_spec
        if registration.by_template:
            self.by_template = self.by_template or tuple({pod.template: pod for pod in self.members}.values())
            return self.by_template
        return self.members
