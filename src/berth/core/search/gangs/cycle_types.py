"""Immutable types for the input (`Leaf`) and the result (`Decision`, `RootDecision`) of a pod group's cycle."""

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Final, Literal, NamedTuple, Self

import msgspec
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.needed_members import needed_members
from berth.core.cluster.jobs.segments import with_whole_segments
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.wait_cause_messages import WaitCause
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.status import SUCCESS, Status
from berth.core.search.failure import Failure
from berth.core.search.gangs.chunk_interleaving import RemainingMembers
from berth.core.search.nodes.extender_queries import ExtenderQueries
from berth.core.search.nodes.find_nodes import Found

GREEDY: Final = "greedy"
GROUP_UNSCHEDULABLE: Final = "pod group is unschedulable"
NO_PLACEMENTS: Final = "no feasible placements found"
NO_MERGED_PLACEMENTS: Final = "no feasible merged placements found"

Pick = Callable[[PodInfo, Found], int]
"""Chooses one of the feasible rows for a member."""


class Proposals(NamedTuple):
    """Suggested nodes for a gang's members, which keep the gang in few racks.

    *nodes* has the node that each member tries first, by pod uid. *pick* chooses among the feasible nodes for a member
    that has no suggested node, or does not fit on it.
    """

    nodes: Mapping[PodUid, str]
    pick: Pick


class Leaf(msgspec.Struct, frozen=True, eq=False):
    """One PodGroup as the input of a scheduling cycle. It is a leaf in the tree of composite groups.

    Attributes:
        members: the queued members, in the order in which they are tried.
        scheduled: the number of members that are assumed or bound already.
        min_count: the number of members that must have a node, the scheduled ones included.
        is_segment: the leaf stands for only one segment (subgroup) of its PodGroup.
    """

    group: Group
    members: tuple[PodInfo, ...]
    scheduled: int
    min_count: int
    proposals: Proposals | None = None
    is_segment: bool = False

    @property
    def missing(self) -> int:
        return max(0, self.min_count - self.scheduled)

    def with_needed_members(self, chosen: Collection[PodUid] = (), at_least: int = 0) -> Leaf:
        """Return a copy of this PodGroup's search input, with its pending members cut down to those that it needs.

        If the *chosen* pods suffice for the group's minimum, they are kept, along with the pods that complete their
        subgroups and any required subgroups. Otherwise `needed_members` selects the pods, and *at_least* so many.
        """
        members = [member for member in self.members if member.uid in chosen]
        if members and len(members) >= self.missing:
            return replace(self, members=with_whole_segments(self.group, self.members, members))
        return replace(self, members=needed_members(self.group, self.members, max(self.missing, at_least)))


class Assignment(msgspec.Struct, frozen=True, eq=False):
    """A group member and the node that the search chose for it.

    Attributes:
        pod: a copy of the member with ``spec.nodeName`` set.
        evaluated, feasible: numbers of nodes, for the log.
        alternative: how many preferred options, such as DRA subrequests, the member skipped.
    """

    member: PodInfo
    pod: PodInfo
    state: CycleState
    evaluated: int
    feasible: int
    extenders: ExtenderQueries | None = None
    alternative: int = 0

    @property
    def node_name(self) -> str:
        return self.pod.pod.spec.node_name


CauseLabel = Literal[
    "no_object",
    "quorum",
    "gated_member",
    "invalid",
    "mixed",
    "size",
    "room",
    "order",
    "topology",
    "preemption",
    "later",
    "bind",
    "error",
]


class Cause(msgspec.Struct, frozen=True):
    """The reason why members of a pod group stay pending.

    Attributes:
        kind: the label value in metrics, such as ``room`` for a lack of free resources.
        sentence: the explanation for users, with numbers.
        placed, needed: how many members found a node, and how many must.
        member: the key of the member that the sentence is about, if any.
        is_proven: False if a longer search might succeed in the unchanged cluster.
        is_throttled: the group would fit, but a group that has already started takes precedence.
        plugin: the user plugin that rejects a required member, if any.
        remark: the end of the sentence, if it says why the group cannot preempt.
    """

    kind: CauseLabel
    sentence: str
    placed: int = 0
    needed: int = 0
    member: str = ""
    is_proven: bool = True
    is_throttled: bool = False
    plugin: str = ""
    remark: str = ""


class Decision(msgspec.Struct, frozen=True, eq=False):
    """The result of the search for one PodGroup. A member with neither an assignment nor a failure was not tried.

    Attributes:
        status: the code and message, as kube-scheduler would report them.
        assignments: the members that fit, even if they are too few.
        states: the cycle states of the members that went through PreFilter.
        cause: why members stay pending. None if no member has failed.
        method: the name of the search strategy that produced the result.
        limiting_plugins: plugins that limit how many members fit, even if they have rejected no member.
        before_post_filter: the status for members that were not tried, if PodGroupPostFilter has run.
    """

    leaf: Leaf
    status: Status
    assignments: tuple[Assignment, ...] = ()
    failures: Mapping[PodUid, Failure] = {}
    states: Mapping[PodUid, CycleState] = {}
    cause: Cause | None = None
    method: str = GREEDY
    limiting_plugins: frozenset[str] = frozenset()
    before_post_filter: Status | None = None

    @classmethod
    def of_chunk(cls, leaf: Leaf, assignments: Iterable[Assignment]) -> Self:
        """Return a successful decision for a large gang of which this cycle has placed only some members.

        Later cycles place the others. So callers must keep the *assignments*, although they are below the minimum.
        """
        return cls(leaf, SUCCESS, tuple(assignments))

    @property
    def rejecting_plugins(self) -> frozenset[str]:
        """The plugins that rejected or limited the group. Their cluster events may make it schedulable."""
        fit_errors = (each.fit_error for each in self.failures.values() if each.fit_error)
        named = {self.status.plugin} if self.status.plugin else set()
        return self.limiting_plugins.union(named, *(each.unschedulable_plugins for each in fit_errors))


class RootDecision(msgspec.Struct, frozen=True, eq=False):
    """The result of the search for a top-level group: a PodGroup, or a composite group with all its descendants.

    Attributes:
        composites: the statuses of the composite groups, by key.
        nominations: the members' nominated nodes. None if there is no preemption.
        obstacles: the plugins that would reject members even after preemption.
        preface: reasons to put before the group's reasons, in the message of a member that fits.
        rest: the members left for later cycles, if the assignments are only one chunk; see `chunked_placement`.
        is_counted: counting how many members fit on each node has proved that the group lacks resources.
        stated: a cause from quotas or reservations, which is added to the messages of the group and its members.
    """

    status: Status
    leaves: tuple[Decision, ...]
    composites: Mapping[str, Status] = {}
    nominations: Mapping[PodUid, str] | None = None
    obstacles: frozenset[str] = frozenset()
    preface: tuple[str, ...] = (GROUP_UNSCHEDULABLE,)
    rest: RemainingMembers | None = None
    stated: WaitCause | None = None
    is_counted: bool = False

    @property
    def assignments(self) -> list[Assignment]:
        """The members to bind."""
        return [each for leaf in self.leaves if self.status.ok and leaf.status.ok for each in leaf.assignments]

    @property
    def cause(self) -> Cause | None:
        return next((leaf.cause for leaf in self.leaves if leaf.cause), None)

    @property
    def rejecting_plugins(self) -> frozenset[str]:
        return self.obstacles.union(*(leaf.rejecting_plugins for leaf in self.leaves))

    @property
    def is_proven(self) -> bool:
        """True if no other search could succeed, so that only a change in the cluster can help."""
        return self.is_counted or all(leaf.cause.is_proven for leaf in self.leaves if leaf.cause)

    def with_remark(self, remark: str) -> RootDecision:
        """Return a copy with *remark* appended to the failure explanation of each PodGroup."""
        leaves = (
            replace(leaf, cause=leaf.cause and replace(leaf.cause, sentence=f"{leaf.cause.sentence}; {remark}"))
            for leaf in self.leaves
        )
        return replace(self, leaves=tuple(leaves))
