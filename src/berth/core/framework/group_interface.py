"""The extension points for groups of pods, as protocols.

Source: k8s staging/src/k8s.io/kube-scheduler/framework/interface.go.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol, runtime_checkable

import msgspec
from msgspec.structs import replace

from berth.api.dra import ResourceClaim
from berth.api.meta import PodUid
from berth.api.node import Node
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Amounts, Indices, Rows
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_wait import GroupWait
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import PreemptionPolicy
from berth.core.cluster.table.node_view import MovablePods
from berth.core.cluster.topology.tree import Level, NetworkTree
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import FrameworkPlugin, NodeStatuses, PreEnqueuePlugin, Scores
from berth.core.framework.must_wait import Progress
from berth.core.framework.status import Status
from berth.core.framework.traits import PluginWithTraits


class PreemptionRound(msgspec.Struct, eq=False):
    """The victims that a group has chosen, and the nodes that its members are to get.

    Attributes:
        members: the nominated members.
        nodes: their nodes, as they were in the group's last attempt.
        deadline_s: the time after which the victims count as stuck.
    """

    victims: tuple[PodInfo, ...]
    members: tuple[PodInfo, ...]
    nodes: dict[PodUid, Node]
    deadline_s: float

    def victims_left(self, cluster: Cluster) -> tuple[PodInfo, ...]:
        """Return the newest versions of the victims that are still on their nodes.

        A victim whose binding was cancelled may be on another node by now.
        """
        pairs = ((cluster.placed(victim.uid), victim.pod.spec.node_name) for victim in self.victims)
        return tuple(placed.info for placed, name in pairs if placed is not None and placed.node_name == name)

    def has_changed(self, cluster: Cluster, member: PodUid) -> bool:
        """Return True if the member's nominated node is gone, or its spec, labels or allocatable have changed."""
        old = self.nodes.get(member)
        new = None if old is None else cluster.node(old.metadata.name)
        return old is None or new is None or (new is not old and _inputs(new) != _inputs(old))


def _inputs(node: Node) -> object:
    return node.spec, node.metadata.labels, node.status.allocatable


class PodGroupInfo(msgspec.Struct, frozen=True, kw_only=True):
    """A group in one cycle. The members of a composite group are those of all groups below it.

    Attributes:
        scheduled: the members that are assumed or bound, and not terminating.
        pending: the members to place; at least one.
    """

    model: Group
    scheduled: tuple[PodInfo, ...]
    pending: tuple[PodInfo, ...]


class GroupPlacement(msgspec.Struct, frozen=True, eq=False):
    """Nodes that may take a whole group, such as one rack. The rows ascend, and there is at least one."""

    name: str
    rows: Rows


class Assignments(msgspec.Struct, frozen=True, eq=False):
    """A placement in which the group fits. The pods name their nodes, but are not in the cluster."""

    placement: GroupPlacement
    pods: tuple[PodInfo, ...]


@runtime_checkable
class PlacementGeneratePlugin(FrameworkPlugin, Protocol):
    """Divides nodes into placements. Those of several plugins are intersected."""

    def generate_placements(self, group: PodGroupInfo, parent: GroupPlacement) -> Sequence[GroupPlacement]:
        """Return placements made of the nodes of *parent*. Without any, the group is unschedulable."""


@runtime_checkable
class TopologyPlugin(PlacementGeneratePlugin, Protocol):
    """A placement generator that knows the network topology. Its placements satisfy the group's required topology."""

    def tree(self) -> NetworkTree:
        """Return the tree, which is valid until a node or a HyperNode changes."""

    def required_level(self, group: Group, members: Sequence[PodInfo]) -> Level | None:
        """Return the topology level, such as rack, that the group must fit within, if any. Raises `TopologyError`."""


@runtime_checkable
class PlacementScorePlugin(FrameworkPlugin, Protocol):
    """Ranks the placements in which a group fits."""

    def score_placements(self, group: PodGroupInfo, candidates: Sequence[Assignments]) -> Scores:
        """Return a score from 0 to 100 for each candidate, as int64."""


@runtime_checkable
class PlacementFeasiblePlugin(FrameworkPlugin, Protocol):
    """Decides if enough members are placed."""

    def placement_feasible(self, min_count: int, scheduled: int, remaining: int, failed: int) -> Status:
        """Return success if enough members are placed, wait if the remaining ones may suffice, or unschedulable."""


@runtime_checkable
class GangPlugin(PluginWithTraits, Protocol):
    """Enforces the minimum of the groups that its `Traits.gang_forms` name."""

    def waiting_text(self, wait: GroupWait) -> str:
        """Return upstream's message for a group that waits for members."""


@runtime_checkable
class PrePlacePlugin(FrameworkPlugin, Protocol):
    """Checks a group before any member is tried. The configuration has no list for this point."""

    def pre_place(self, group: Group, members: Sequence[PodInfo], needed: int, rows: Rows) -> Status:
        """Return success, or the reason why *needed* of the *members* cannot be placed on the nodes in *rows*."""


@runtime_checkable
class AllocatorPlugin(FrameworkPlugin, Protocol):
    """The DRA filter plugin. It also bounds how many members fit on a node, and predicts other schedulers' claims."""

    def member_slots(
        self, members: Sequence[PodInfo], rows: Rows, progress: Progress | None, *, counts_all: bool
    ) -> Amounts | None:
        """Return an upper bound on how many *members* can get devices on each node of *rows*, or None for no bound.

        Unless *counts_all* is set, the plugin may stop once it has found enough for all members. May raise
        `Unfinished`.
        """

    def foresee(
        self,
        row: int,
        lines: Iterable[Iterable[PodInfo]],
        unseen: Iterable[ResourceClaim],
        ours: Sequence[ResourceClaim],
    ) -> list[ResourceClaim]:
        """Predict the devices that another scheduler could allocate on a node while unaware of the *unseen* claims.

        Each of *lines* is a series of equivalent pods. The prediction is pessimistic: the pods prefer the
        ResourceSlices of Berth's claims (*ours*), and a pod whose claims do not exist yet is assumed to request the
        same devices. The returned claims have synthetic uids.
        """


class MemberShape(msgspec.Struct, frozen=True, eq=False):
    """The members of a group that have equal specs, and where they could fit.

    Attributes:
        feasible, statuses: the results of Filter for one of them alone.
        slots: the most such members on each live row, if the pods at the given indices were removed.
    """

    count: int
    feasible: Rows
    statuses: NodeStatuses
    slots: Callable[[MovablePods, Indices], Amounts]


class GroupFit(msgspec.Struct, frozen=True, eq=False):
    """The result of a trial placement of a group. The placement itself has been undone.

    Attributes:
        members: the members that fit, with the names of their nodes. Empty if they are too few.
        still_fits: runs Filter and Reserve for them again, on the same nodes. True if all pass.
    """

    status: Status
    members: tuple[PodInfo, ...]
    still_fits: Callable[[], bool]


class Domains(NamedTuple):
    """A topology constraint: *size* members must fit in one domain of the level or label *name*, such as one rack.

    *codes* has the domain number of each row of the node table.
    """

    name: str
    codes: Indices
    size: int


ChooseMembers = Callable[[Sequence[PodInfo], Sequence[PodInfo]], Iterable[Sequence[PodInfo]]]
"""Takes all members of a group and the required ones, and returns the subsets to try preempting for, in order."""


class UnfitGroup(Protocol):
    """A group that did not fit. Its methods see the cluster as it is at the call, and leave it unchanged.

    Attributes:
        members: the queued members. At least ``needed`` of them must fit.
        states: the states of the members that were tried.
        nominated: the nominated nodes of the members. They reserve nothing during the cycle.
        round: the preemption under way.
        protected: pods to spare: those on nodes that an extender rejected, and `members_of_equal_jobs`.
        domains: the required topology of the whole group, if any.
        segment_domains: the required topology of the first segment (subgroup) that has one and has not started.
        is_placed_close: the group should span as few racks as possible.
        is_rejected_by_report: a plugin that reads per-node objects, which may be stale, has rejected a member.
        failed_policies: the policies under which a plugin has found no victims in this attempt.
    """

    groups: Groups
    root: Group
    leaves: list[Group]
    members: list[PodInfo]
    needed: int
    priority: int
    states: dict[PodUid, CycleState]
    nominated: dict[PodUid, str]
    round: PreemptionRound | None
    protected: set[PodUid]
    domains: Domains | None
    segment_domains: Domains | None
    is_placed_close: bool
    is_rejected_by_report: bool
    progress: Progress | None
    failed_policies: list[PreemptionPolicy]

    @property
    def steps(self) -> int:
        """The work that PodGroupPostFilter has done so far. One step is about one scheduling cycle of a single pod."""

    def spend(self, steps: int) -> None:
        """Add the plugin's own work to `steps`."""

    def member_subsets(self, choose: ChooseMembers) -> Iterator[Sequence[PodInfo]]:
        """Set `members` to each subset that *choose* returns, and yield it, so that preemption can be tried for it.

        Subsets are adjusted to whole segments (subgroups). A composite group is not narrowed.
        """

    def shapes(self) -> list[MemberShape]:
        """Return the members grouped by equal specs, for the most frequent specs only.

        In a small group with volumes, each member is listed alone, because its volumes may tie it to another node.
        """

    def closest(self, rows: Rows, slots: Amounts, count: int, beside: Rows) -> Rows:
        """Choose as few racks as possible for *count* members, near the nodes *beside*.

        Return all nodes in *rows* that are in those racks. *slots* has the number of members that fit on each node.
        """

    def count_domains(self, members: Sequence[PodInfo]) -> tuple[int, ...]:
        """Return the number of domains on each level that the group would take with these placed *members*."""

    def may_repel(self, pod: PodInfo) -> bool:
        """True if *pod* may keep members off other nodes than its own, by anti-affinity or by a shared claim."""

    def most(self, rows: Rows) -> int:
        """Return a cheap upper bound for the number of members that fit on the nodes in *rows*."""

    def place(self, rows: Rows, wanted: int = 0) -> GroupFit:
        """Try to place the group on the given nodes, and undo the placement. Raises `PluginError` if a plugin fails.

        If all members are *wanted*, and only some fit at first, other orders are tried.
        """

    def is_overcommitted(self, member: PodInfo) -> bool:
        """Return whether the member's node lacks a resource that the member requests.

        This is much faster than `fits`. Call `shapes` first.
        """

    def fits(self, member: PodInfo) -> bool:
        """True if the member passes the filters on the node that it names."""

    def is_ruled_out(self, member: PodInfo, node_name: str) -> bool:
        """Return True if the member cannot run on the node, whatever is evicted."""


class GroupPostFilterResult(NamedTuple):
    """The result of PodGroupPostFilter. The status is success if the group may fit soon.

    Attributes:
        nominations: the new nodes of the members. The other members lose their nominations.
        victims: the pods that must end first, terminating ones included.
        violations: the number of victims that exceed a disruption budget.
        disruptions: the number of evicted units that belong to groups.
        is_ongoing: True if these victims were chosen in an earlier attempt.
        remark: a reason for not preempting that the group's event must give.
        relocated: see `Proposal`.
    """

    status: Status
    nominations: Mapping[PodUid, str] = {}
    victims: tuple[PodInfo, ...] = ()
    violations: int = 0
    disruptions: int = 0
    is_ongoing: bool = False
    remark: str = ""
    relocated: Sequence[PodInfo] = ()


@runtime_checkable
class PodGroupPostFilterPlugin(FrameworkPlugin, Protocol):
    """Tries to make room when a group does not fit."""

    def pod_group_post_filter(self, group: UnfitGroup) -> GroupPostFilterResult:
        """Try to make room for *group*. The next plugin runs only if the status is unschedulable."""


class CountedReason(str):
    """A PlacementFeasible message that quotes member counts, along with a variant that omits them.

    The core uses the variant if it knows a more specific cause. Subclassing `str` preserves the extra fields when
    reasons are copied between statuses.
    """

    __slots__ = ("scheduled", "without_counts")
    scheduled: int
    without_counts: str

    @classmethod
    def of(cls, text: str, without_counts: str, scheduled: int) -> CountedReason:
        reason = cls(text)
        reason.without_counts = without_counts
        reason.scheduled = scheduled
        return reason


def scheduled_in(status: Status) -> int | None:
    """Return the number of scheduled members that a group's status quotes, if any."""
    return next((each.scheduled for each in status.reasons if isinstance(each, CountedReason)), None)


def without_counts(status: Status) -> Status:
    reasons = (each.without_counts if isinstance(each, CountedReason) else each for each in status.reasons)
    return replace(status, reasons=tuple(reasons))


def as_one_reason(status: Status, start: str = "") -> str:
    """Join a status's reasons into one with the prefix *start*, preserving the fields of a `CountedReason`."""
    text = start + status.message
    scheduled = scheduled_in(status)
    return text if scheduled is None else CountedReason.of(text, start + without_counts(status).message, scheduled)


class QuotaPlugin(PreEnqueuePlugin, Protocol):
    """The plugin that enforces quotas.

    Quota reservations are checked before a group's scheduling cycle, so recordings of cycles need not include them.
    """

    def check_reserved_quota(self, members: Mapping[Group, Sequence[PodInfo]], subject: str) -> Status:
        """Reject the group named *subject* if its required *members* would use quota reserved for another job."""

    def takes_reserved_quota(self, members: Sequence[PodInfo]) -> bool: ...
