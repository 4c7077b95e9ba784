"""`GroupEntry`: a group in the queue, with all groups below it.

Source: k8s pkg/scheduler/framework/types.go, ``QueuedPodGroupInfo``.
"""

import enum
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


class GroupEntry(QueueEntry, eq=False, kw_only=True):
    """Its members are those of the last pop: not gated, not terminating, and in the order in which to place them.

    Attributes:
        root: the group at the top.
        by_leaf: the members of each PodGroup.
        needed: for each PodGroup, the number of these members that must be placed together; 0 if it has its minimum.
            For a composite group, the number of children that must have theirs.
        proof: returns True while the group still cannot fit.
        by_spec, by_template: one member of each spec and of each template, for hints.
    """

    is_group: ClassVar[bool] = True

    root: Group
    by_leaf: dict[GroupKey, tuple[PodInfo, ...]] = msgspec.field(default_factory=dict)
    needed: dict[GroupKey, int] = msgspec.field(default_factory=dict)
    proof: Callable[[], bool] | None = None
    by_spec: tuple[PodInfo, ...] = ()
    by_template: tuple[PodInfo, ...] = ()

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
