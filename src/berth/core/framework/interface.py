"""The extension points, as protocols. A plugin is any object with a name and the methods of its points.

Up to Permit, plugins run inside the scheduling cycle and must not wait or do I/O. PreBind and Bind are coroutines that
run concurrently with other cycles. Input arrays are read-only, unless a method says otherwise. A plugin that cannot
answer raises `PluginError`, for example if its PreFilter or PreScore did not run.

Source: k8s staging/src/k8s.io/kube-scheduler/framework/interface.go.
"""

import enum
from collections.abc import Callable, Coroutine, Hashable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import Any, Final, NamedTuple, Protocol, runtime_checkable

import msgspec
import numpy as np
from numpy.typing import NDArray

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.columns import Indices, Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.table.node_view import MovablePods, NodeView
from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.events import Registration
from berth.core.framework.status import SKIP, SUCCESS, Code, Status, unschedulable

Rejections = NDArray[np.int16]
"""Shape (len(rows),): 0 if the pod fits on the node, else a code that `FilterPlugin.rejection` explains."""

FilterResults = NDArray[np.int32]
"""One result of all filters per node: 0 if the pod fits."""

Scores = NDArray[np.int64]
"""Shape (len(rows),)."""

Totals = NDArray[np.signedinteger]
"""Weighted scores, or their sums. The type may be just wide enough for the weights of the profile."""

MAX_NODE_SCORE = 100
MIN_NODE_SCORE = 0


class Scope(enum.Enum):
    """The inputs of a plugin's result for a node, besides the pod. They decide whether the result is cached."""

    NODE = enum.auto()  # the node object and `epoch`; the result is cached until one of them changes
    # Also the node's pods: their specs, their termination, and labels that differ from the node's.
    ROW = enum.auto()
    CLUSTER = enum.auto()  # anything else, such as other nodes; the plugin runs in every cycle


@runtime_checkable
class FrameworkPlugin(Protocol):
    """A plugin of any kind. Its name appears in the configuration, in messages and in metrics."""

    name: str


@runtime_checkable
class QueueSortPlugin(FrameworkPlugin, Protocol):
    """Orders the active queue; exactly one per scheduler."""

    def sort_key(self, pod: PodInfo, timestamp_s: float) -> Any:
        """Return the pod's sort key; the smallest is tried first. *timestamp_s* is when the pod was last queued."""


@runtime_checkable
class Lookups(FrameworkPlugin, Protocol):
    """A plugin that reads objects other than pods and nodes."""

    def kinds(self) -> Sequence[Kind[Any]]:
        """Return the kinds to watch. Called once, when the profile is built."""


StaleRule = Callable[[PodInfo], bool]
"""Tells whether an unseen object of some kind could change where a pod may run, or whether it may run."""


@runtime_checkable
class SelectiveLookups(Lookups, Protocol):
    """A plugin whose arguments or state decide which pods need its kinds."""

    def stale_rules(self) -> Mapping[Kind[Any], StaleRule]:
        """Return the rules that replace the defaults of `StaleKinds` for this plugin."""


@runtime_checkable
class BackgroundPlugin(Lookups, Protocol):
    """A plugin with tasks that run for as long as its profile is in use."""

    @property
    def is_suspended(self) -> bool:
        """True while the plugin is not called, because it has failed too often."""

    @property
    def awaits_data(self) -> bool:
        """True while the plugin waits for its initial data. The pods of its profile are not scheduled meanwhile."""

    def tasks(self) -> Iterable[Coroutine[Any, Any, None]]:
        """Return the tasks, which run until they end or are cancelled."""


@runtime_checkable
class PreEnqueuePlugin(FrameworkPlugin, Protocol):
    """Gates pods before the active queue."""

    def pre_enqueue(self, pod: PodInfo) -> Status:
        """Return success to admit the pod. Any other status gates it until an event that the plugin registered."""


@runtime_checkable
class ListingPlugin(PreEnqueuePlugin, Protocol):
    """A PreEnqueue plugin that lists the pods that it gates, so that events can skip hundreds of them cheaply."""

    def gated_pods(self) -> AbstractSet[PodUid]:
        """Return the pods that `pre_enqueue` rejects at present. The queue runs no queueing hints for them."""


@runtime_checkable
class EnqueueExtensions(FrameworkPlugin, Protocol):
    """Names the events that may help the pods that this plugin rejected."""

    def events_to_register(self) -> Sequence[Registration]:
        """Return the events, each with its queueing hint. Called once, when the profile is built."""


@runtime_checkable
class FurtherEvents(FrameworkPlugin, Protocol):
    """A plugin that registers for more cluster events than its kube-scheduler counterpart does."""

    def further_events(self) -> Sequence[Registration]:
        """Return the events, each with its queueing hint. Called once, when the profile is built."""


class PreFilterResult(NamedTuple):
    """The result of PreFilter: success, skip, or a rejection of all nodes.

    If ``node_names`` is set, no other node is evaluated.
    """

    status: Status = SUCCESS
    node_names: frozenset[str] | None = None


SKIP_FILTER: Final = PreFilterResult(SKIP)
ALL_NODES: Final = PreFilterResult()


@runtime_checkable
class PreFilterPlugin(FrameworkPlugin, Protocol):
    """Computes the input of Filter, once per attempt."""

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        """Store what Filter needs in *state*. If the status is skip, the plugin's Filter does not run."""


@runtime_checkable
class FilterPlugin(FrameworkPlugin, Protocol):
    """Rejects nodes. Equal inputs must give equal results."""

    scope: Scope

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        """Return a code for each node: 0 if the pod fits there.

        Read other pods only through *nodes*, or preemption will get wrong results.
        """

    def rejection(self, code: int) -> Status:
        """Return the status that a code of `filter` stands for. It must not change while the code may be cached."""


class Eviction(msgspec.Struct, frozen=True, kw_only=True, eq=False):
    """The plan of one preemption: the preemptor, its node and the victims.

    The highest-ranked victim comes first. Victims that are terminating already are included.
    """

    preemptor: PodInfo
    node_name: str
    victims: tuple[PodInfo, ...]
    plugin: str
    violations: int = 0  # victims that exceed a disruption budget
    relocated: Sequence[PodInfo] = ()  # see `Proposal`
    preemptor_type: str = "pod"
    group_uid: str = ""  # set if the preemptor stands for its group


class PostFilterResult(NamedTuple):
    """The result of PostFilter.

    Attributes:
        status: success if the pod may fit soon.
        nominated_node_name: the new nomination; empty to clear the old one, None to keep it.
        eviction: the pods to evict.
        awaited: victims of an earlier preemption that are still terminating.
    """

    status: Status
    nominated_node_name: str | None = None
    eviction: Eviction | None = None
    awaited: Eviction | None = None


class WhatIfFilters(Protocol):
    """The filters of a profile, run for one pod as if some other pods were added or removed.

    The pod must fit both with and without nominated pods.
    """

    def move(self, pods: Indices, sign: int) -> None:
        """Add (1) or remove (-1) movable pods. No index may repeat."""

    def run(self, nodes: Indices, *, again: bool = False) -> FilterResults:
        """Filter the nodes at these indices of the rows. If a plugin fails, only the affected nodes get an error.

        Set *again* if all these nodes have passed before. Plugins that read nothing about pods are then skipped.
        """

    def status(self, result: int) -> Status:
        """Return the status that a result of `run` other than 0 stands for."""


EXTENDER: Final = "Extender"
"""Stands for all extenders among the plugins that rejected a pod."""


class Victims(msgspec.Struct, frozen=True):
    """The pods to evict from one node, highest rank first, and the number of them that violate a budget."""

    pods: tuple[PodInfo, ...]
    violations: int


TIED_NODES: Final = StateKey[int]("LevelNodes")
"""Set by PostFilter in a dry run: the number of other nodes whose victims differ only in their age."""

REVIEW_VICTIMS: Final = StateKey[Callable[[Mapping[str, Victims]], Mapping[str, Victims]]](EXTENDER)
"""Set during PostFilter if extenders filter victims. The function takes and returns candidates by node name."""


class NodeStatuses(Protocol):
    """The results of Filter for a pod that fits on no node."""

    num_all_nodes: int

    def get(self, node_name: str) -> Status:
        """Return the reason why the node was rejected."""

    def unschedulable_rows(self) -> Rows:
        """Return the rows of the nodes where evictions might help, in ascending order."""

    def is_rejected_by_report(self) -> bool:
        """Return whether a plugin that reads possibly stale per-node objects rejected a preemption candidate node."""

    def cached_message(self, key: Hashable) -> str | None:
        """Return the message cached for an equal pod, or None if a node or a nomination has changed since."""

    def cache_message(self, key: Hashable, message: str) -> None:
        """Cache a message for equal pods. It may depend only on *key*, the nodes and their pods."""

    def with_new_pre_filter(self) -> NodeStatuses:
        """Return the same rejections, but for what-ifs that also see the pods which the caller has hidden since."""

    def what_if(self, rows: Rows, pods: MovablePods) -> WhatIfFilters:
        """Return filters for the given nodes that can pretend that *pods* are added or removed. *rows* must ascend."""


@runtime_checkable
class PostFilterPlugin(FrameworkPlugin, Protocol):
    """Tries to make room when no node fits."""

    def post_filter(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        """Try to make room for *pod*. The next plugin runs only if the status is unschedulable."""


@runtime_checkable
class PreScorePlugin(FrameworkPlugin, Protocol):
    """Computes the input of Score, once per attempt."""

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        """Store what Score needs in *state*. If the status is skip, the plugin's Score does not run."""


@runtime_checkable
class ScorePlugin(FrameworkPlugin, Protocol):
    """Ranks the nodes that fit."""

    scope: Scope

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        """Return a raw int64 score for each node in *rows*: from 0 to 100, unless the plugin normalizes."""


@runtime_checkable
class ScoreNormalizer(FrameworkPlugin, Protocol):
    """Normalizes the raw scores of all feasible nodes."""

    def normalize(self, state: CycleState, pod: PodInfo, scores: Scores) -> Scores:
        """Return the n raw *scores* scaled to 0..100, as int64. *scores* may be overwritten.

        Unless the scope is CLUSTER, raw scores that are all 0 must give one value that does not depend on n.
        """


@runtime_checkable
class ComparingPlugin(FrameworkPlugin, Protocol):
    """A plugin that says which pending pods it treats alike, so that one failed attempt can stand for all of them."""

    @property
    def reach(self) -> Scope:
        """The data that it reads besides the pod: one node, also that node's pods, or more.

        For a pod whose `likeness` is None, it may read anything.
        """

    def likeness(self, pod: PodInfo) -> bytes | None:
        """Return a key shared by the pods for which the plugin gives the same results, or None if that is unknown."""


@runtime_checkable
class UsersPlugin(ComparingPlugin, QueueSortPlugin, Protocol):
    """The adapter of a user plugin written against `berth.v1`. Berth tracks which data the plugin's calls read."""

    @property
    def has_steady_keys(self) -> bool:
        """True if its `sort_key` depends only on its arguments. Otherwise its `likeness` covers that method."""

    @property
    def has_limit(self) -> bool:
        """True if the plugin's rejections depend on the whole cluster, as with a per-user GPU limit."""


@runtime_checkable
class Epochal(FrameworkPlugin, Protocol):
    """A plugin of scope NODE or ROW that also reads cluster-wide state that rarely changes."""

    def epoch(self) -> Hashable:
        """Return the version of the cluster-wide state. A new value invalidates all cached results."""


UNCONCERNED: Final = object()
"""The signature of a pod to which a plugin gives the same score on each node, whatever runs there."""


@runtime_checkable
class SignPlugin(FrameworkPlugin, Protocol):
    """A plugin that says which fields of a pod it reads, so that equal pods can share cached results.

    Every plugin of scope NODE or ROW must do so. Otherwise the profile caches no results. Scores are cached by plugin,
    so the signature must be complete without those of other plugins.
    """

    def sign(self, pod: PodInfo) -> Hashable:
        """Return the fields of the pod that the plugin reads, or None if its results must not be cached."""


@runtime_checkable
class ReservePlugin(FrameworkPlugin, Protocol):
    """Reserves resources for an assumed pod."""

    def reserve(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        """Reserve what the pod needs on the node. Any status but success undoes the placement."""

    def unreserve(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        """Undo `reserve`. May be called twice, and without `reserve`."""


class PermitResult(NamedTuple):
    """The result of Permit: success, a rejection, or a wait of at most ``timeout_s``."""

    status: Status
    timeout_s: float = 0.0


@runtime_checkable
class PermitPlugin(FrameworkPlugin, Protocol):
    """Allows, delays or rejects a binding."""

    def permit(self, state: CycleState, pod: PodInfo, node_name: str) -> PermitResult:
        """Decide on the binding. If the status is wait, the pod stays assumed until it is allowed or rejected."""


@runtime_checkable
class PreBindPlugin(FrameworkPlugin, Protocol):
    """Prepares the cluster for a binding."""

    def pre_bind_pre_flight(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        """Return success if `pre_bind` has work to do for the pod, else skip."""

    async def pre_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        """Do the work that must precede the binding. Any status but success undoes the placement."""


@runtime_checkable
class BindPlugin(FrameworkPlugin, Protocol):
    """Sends the binding to the API server."""

    async def bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        """Bind the pod to the node, or return skip to leave that to the next plugin."""


@runtime_checkable
class PostBindPlugin(FrameworkPlugin, Protocol):
    """Is notified of successful bindings."""

    def post_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        """React to the pod's binding. An exception is only logged."""


class WaitingPod:
    """An assumed pod that waits in Permit. *wake* resumes its binding cycle after the current event.

    Attributes:
        pod: the pod with its node.
        pending: the plugins that have not allowed it yet, with their timeouts in seconds.
        outcome: None while it waits.

    Source:
        k8s pkg/scheduler/framework/runtime/waiting_pods_map.go.
    """

    def __init__(self, pod: Pod, timeouts_s: Mapping[str, float], wake: Callable[[], None]) -> None:
        self.pod = pod
        self.pending = dict(timeouts_s)
        self._wake = wake
        self.outcome: Status | None = None

    def allow(self, plugin: str) -> None:
        """Record that one plugin allows the pod. The wait ends when all pending plugins have done so."""
        self.pending.pop(plugin, None)
        if not self.pending:
            self._end(SUCCESS)

    def reject(self, plugin: str, message: str) -> bool:
        """End the wait, and make the pod unschedulable. Return False if the wait had ended before."""
        return self._end(unschedulable(message).by(plugin))

    def preempt(self, plugin: str, message: str) -> bool:
        """Like `reject`, but the pod is retried after its backoff."""
        return self._end(Status(Code.ERROR, (message,), plugin))

    def _end(self, outcome: Status) -> bool:
        if self.outcome is not None:
            return False
        self.outcome = outcome
        self.pending.clear()
        self._wake()
        return True


def scale(scores: Scores, *, reverse: bool = False) -> Scores:
    """Scale *scores*, which are not negative, in place so that the highest becomes 100.

    If all are 0, they stay 0. With *reverse*, each result is then subtracted from 100.

    Source:
        k8s pkg/scheduler/framework/plugins/helper/normalize_score.go, ``DefaultNormalizeScore``.
    """
    highest = int(scores.max(initial=0))
    if highest > 0:
        scores *= MAX_NODE_SCORE
        scores //= highest
    if reverse:
        scores *= -1
        scores += MAX_NODE_SCORE
    return scores
