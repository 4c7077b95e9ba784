"""`Plugin`: the base class of users' plugins, and its connection to the scheduler."""

import math
from collections.abc import Awaitable, Hashable, Iterable, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal

import msgspec

from berth.core.cluster.reservations.virtual_pods import VirtualPod
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.table.node_view import NodeView
from berth.core.extending.api_client import BACKGROUND, Api
from berth.core.extending.device_demand import Demand, Shape
from berth.core.extending.group_views import GROUP_FIELDS, Placement, PodGroup
from berth.core.extending.node_arrays import Nodes, NodeViews
from berth.core.extending.plugin_results import Answer, Reason, Refusals, ScoreArray, Scores, printable
from berth.core.extending.pod_field_cache import FieldPath
from berth.core.extending.template_shapes import template_shape
from berth.core.extending.views import Node, Pod, UsageError, devices_are_hidden, info_of, reads_of
from berth.core.extending.watches import Event
from berth.core.framework.handle import Handle
from berth.core.framework.user_plugin_messages import PermitDecided, PluginChanged

_CACHED_POINTS: Final = frozenset({"PreFilter", "Filter", "PreScore", "Score"})


class Args(msgspec.Struct, frozen=True, rename="camel"):
    """The base of a plugin's arguments. The configuration names them in camel case.

    A field without a default is required. For rules between fields, raise `ValueError` in `__post_init__`.
    """


class Methods(msgspec.Struct, frozen=True, kw_only=True):
    """The methods that a user's plugin defines: True for each one. `berth.core.extending.plugin_class` finds them."""

    sort_key: bool = False
    pre_enqueue: bool = False
    pre_filter: bool = False
    filter: bool = False
    filter_nodes: bool = False
    add_pod: bool = False
    remove_pod: bool = False
    post_filter: bool = False
    protect: bool = False
    pre_score: bool = False
    score: bool = False
    score_nodes: bool = False
    normalize_score: bool = False
    reserve: bool = False
    unreserve: bool = False
    permit: bool = False
    pre_bind_pre_flight: bool = False
    pre_bind: bool = False
    bind: bool = False
    post_bind: bool = False
    generate_placements: bool = False
    score_placements: bool = False
    events_to_register: bool = False
    run: bool = False

    @property
    def decide_placement(self) -> bool:
        """False if the methods only sort, score, observe, or choose victims."""
        filters = self.pre_enqueue, self.pre_filter, self.filter, self.filter_nodes, self.generate_placements
        return any((*filters, self.reserve, self.permit, self.pre_bind, self.bind))


class PluginLink:
    """Connects one instance of a user's plugin to the scheduler, and records what the plugin's results depend on.

    Attributes:
        by_node: the *watched* kinds whose objects each affect only the node of the same name.
        changes: incremented to invalidate the cached results, for example by `Plugin.changed`.
        point: the extension point of the current or most recent call.
        pod_uid: the pod of that call.
        reads: the fields of pending pods that the plugin has read in PreFilter, Filter or PostFilter.
        cluster_points: the extension points at which the plugin has read all nodes, groups or other pending pods.
        timed_points: the extension points at which the plugin's results have depended on the time.
        names_times: True once the plugin has returned `not_before`.
        skipped_inputs: the `skip_inputs` at the plugin's last call of `Plugin.skip_until_change`, or None.
        methods: the methods that the plugin defines. They are known once its `__init__` has run.
    """

    def __init__(
        self,
        name: str,
        handle: Handle,
        watched: Sequence[Kind[Any]],
        *,
        by_node: Sequence[Kind[Any]] = (),
        with_pods: bool,
        with_devices: bool = False,
    ) -> None:
        if handle.user_calls is None or handle.clock is None or handle.stopwatch is None:
            raise ValueError("a plugin of berth.v1 needs the handle of a Scheduler")
        self.name = name
        self.handle = handle
        self.watched = watched
        self.by_node = by_node
        self._for_all_nodes = list(watched)
        for kind in by_node:  # another Watch may have the same kind
            self._for_all_nodes.remove(kind)
        self.changes = 0
        self.point = ""
        self.pod_uid = ""
        self.reads: set[FieldPath] = set()
        self.cluster_points: set[str] = set()
        self.timed_points: set[str] = set()
        self.names_times = False
        self.skipped_inputs: Hashable = None
        self.methods = Methods()
        self.calls = handle.user_calls
        self.clock = handle.clock
        self.stopwatch = handle.stopwatch
        self.views = NodeViews(handle, with_pods=with_pods, with_devices=with_devices)
        self.demand = Demand(handle.cluster) if with_devices else None

    def epoch(self) -> Hashable:
        """Return a value whose change invalidates cached results. Time-dependent results expire each second."""
        second = 0 if self.timed_points.isdisjoint(_CACHED_POINTS) else self.clock() // 1
        return self.changes, second, *map(self.handle.cluster.objects.version, self._for_all_nodes)

    def skip_inputs(self) -> Hashable:
        """Return a value whose change ends a `Plugin.skip_until_change`."""
        cluster = self.handle.cluster
        return self.changes, cluster.table.daemon_changes.mark(), *map(cluster.objects.version, self.watched)

    def read_clock(self) -> float:
        if BACKGROUND.get() is None:
            self.timed_points.add(self.point)
        return self.clock()

    def present(self, answer: object) -> object:
        """Return an answer, or None if it is a `not_before` whose time has come."""
        if not isinstance(answer, Reason) or answer.until_s == math.inf:
            return answer
        self.names_times = True
        return None if answer.until_s <= self.read_clock() else answer

    def note_change(self) -> None:
        self.changes += 1
        self.notify(PluginChanged(self.name))

    def nodes(self, view: NodeView) -> Nodes:
        return Nodes(self.views, lambda: view)

    def notify(self, notice: PluginChanged | PermitDecided) -> None:
        (BACKGROUND.get() or self.calls).notify(notice)

    def read_cluster(self, name: str) -> None:
        background = BACKGROUND.get()
        if background is not None and background.is_thread:
            raise UsageError(f"{name} cannot be read in a thread: want an async def")
        if background is None:
            self.cluster_points.add(self.point)


class _UnlessDefined(cached_property[list[Pod]]):
    """A property that gives way to an attribute of the plugin or of a mixin. Older plugins may have its name."""

    def __get__(self, plugin: Any, owner: type | None = None) -> Any:
        if plugin is None:
            return self
        own = getattr(super(Plugin, plugin), self.func.__name__, self)
        return self.func(plugin) if own is self else own


class Waiting:
    """A pod that the plugin keeps waiting in `permit`.

    Attributes:
        pod: the pod.
        node_name: its chosen node.
    """

    def __init__(self, pod: Pod, link: PluginLink) -> None:
        self.pod = pod
        self.node_name: str = info_of(pod).pod.spec.node_name
        self._link = link

    def allow(self) -> None:
        """Let the binding proceed."""
        self._link.notify(PermitDecided(self._link.name, info_of(self.pod).uid, None))

    def reject(self, reason: str) -> None:
        """Undo the placement. The pod becomes unschedulable."""
        self._link.notify(PermitDecided(self._link.name, info_of(self.pod).uid, printable(reason)))


class Plugin:
    """The base class of plugins. Define a method for each extension point you need. Each profile has its own instance.

    Attributes:
        name: its name in the configuration; by default that of the class.
        looks_at: what `filter` and `score` depend on besides the pod: `"node"`, also its `"pods"`, or `"anything"`.
        ignorable: if True, an error in the plugin does not fail the pod.
        skips_what_ifs: if True, `pre_filter` and `filter` take no part in the searches for victims, reservations and
            placeholders. Use it for rejections that end within minutes.
        run_only_reports: if True, no result depends on `run`, so a simulation does not warn that it leaves `run` out.
        whole: if True, `Pod.whole` and `Node.whole` work. Berth then keeps the JSON of all pods and nodes.
        reads_devices: if True, `Node.devices`, `shape_of` and `demand` work.
        after_preferences: if True, it scores only the nodes that best meet the pod's soft spread, preferred affinities
            and `firstAvailable`. The others get 0. `__init__` may set it.
        idle_points: points at which a configuration may enable the plugin, although it has no method for them.
        timeout_s: the time limit of `pre_bind`, `bind` and timers, and of an async `unreserve` or `post_bind`.
        args: the arguments. Annotate it with a subclass of `Args`. It is set before `__init__` runs.
    """

    name: ClassVar[str] = ""
    looks_at: ClassVar[Literal["anything", "pods", "node"]] = "anything"
    ignorable: ClassVar[bool] = False
    skips_what_ifs: ClassVar[bool] = False
    run_only_reports: ClassVar[bool] = False
    whole: ClassVar[bool] = False
    reads_devices: ClassVar[bool] = False
    after_preferences: bool = False
    idle_points: ClassVar[tuple[str, ...]] = ()
    timeout_s: ClassVar[float] = 600.0
    args: Any
    _berth: PluginLink

    if TYPE_CHECKING:  # at run time, the methods that a class has are its extension points

        def sort_key(self, pod: Pod, queued_s: float, /) -> float | str | Sequence[Any]: ...
        def pre_enqueue(self, pod: Pod, /) -> Answer: ...
        def pre_filter(self, pod: Pod, /) -> Answer: ...
        def filter(self, pod: Pod, node: Node, /) -> Answer: ...
        def filter_nodes(self, pod: Pod, nodes: Nodes, /) -> Refusals: ...
        def add_pod(self, pod: Pod, other: Pod, node: Node, /) -> object: ...
        def remove_pod(self, pod: Pod, other: Pod, node: Node, /) -> object: ...
        def post_filter(self, pod: Pod, reasons: Mapping[str, str], /) -> Answer: ...
        def protect(self, pod: Pod, priority_class_name: str, /) -> float | None: ...
        def pre_score(self, pod: Pod, nodes: Nodes, /) -> Answer: ...
        def score(self, pod: Pod, node: Node, /) -> float: ...
        def score_nodes(self, pod: Pod, nodes: Nodes, /) -> Scores: ...
        def normalize_score(self, pod: Pod, scores: ScoreArray, /) -> Scores: ...
        def reserve(self, pod: Pod, node_name: str, /) -> Answer: ...
        def unreserve(self, pod: Pod, node_name: str, /) -> object: ...
        def permit(self, pod: Pod, node_name: str, /) -> Answer: ...
        def pre_bind_pre_flight(self, pod: Pod, node_name: str, /) -> Answer: ...
        def pre_bind(self, pod: Pod, node_name: str, /) -> Answer | Awaitable[Answer]: ...
        def bind(self, pod: Pod, node_name: str, /) -> Answer | Awaitable[Answer]: ...
        def post_bind(self, pod: Pod, node_name: str, /) -> object: ...
        def generate_placements(self, group: PodGroup, nodes: Nodes, /) -> Mapping[str, Iterable[Any]] | None: ...
        def score_placements(self, group: PodGroup, placements: Sequence[Placement], /) -> Scores: ...
        def events_to_register(self) -> Iterable[Event]: ...
        def run(self) -> object: ...

    @property
    def api(self) -> Api:
        """The API server. For `pre_bind`, `bind`, `run`, timers, and an async `unreserve` or `post_bind`."""
        return Api()

    @property
    def nodes(self) -> Nodes:
        """All nodes with their real pods. A cached result for one node must not depend on the others."""
        self._berth.read_cluster("self.nodes")
        views = self._berth.views
        views.update()
        return self._berth.nodes(NodeView(views.table.live_rows()))

    @_UnlessDefined
    def nominated(self) -> list[Pod]:
        """The nominated pods, which wait for their victims to terminate. The current pod is excluded."""
        link = self._berth
        link.read_cluster("self.nominated")
        asked = link.pod_uid if BACKGROUND.get() is None else ""
        pods = link.handle.cluster.nominations.pods()
        return [Pod(each) for each in pods if each.uid != asked and not isinstance(each.pod, VirtualPod)]

    @property
    def waiting(self) -> list[Waiting]:
        """The pods that this plugin keeps waiting in `permit`."""
        link = self._berth
        pods = [each.pod for each in list(link.handle.waiting.values()) if link.name in each.pending]
        placed = filter(None, (link.handle.cluster.placed(pod.uid) for pod in pods))
        return [Waiting(Pod(each.info), link) for each in placed]

    def group_of(self, pod: Pod) -> PodGroup | None:
        """The group of a pod, or None. It needs `looks_at = "anything"`."""
        self._berth.read_cluster("self.group_of")
        if self.looks_at != "anything":  # a group changes with its members
            raise UsageError(f'a plugin with looks_at = "{self.looks_at}" cannot read groups: want "anything"')
        reads_of(pod).update(GROUP_FIELDS)
        cluster = self._berth.handle.cluster
        group = cluster.group_of(info_of(pod).pod)
        if group is None:
            return None
        pending = (cluster.info(each) for uid, each in group.pending.items() if uid not in group.placed)
        return PodGroup(group, group.scheduled_members(), pending)

    def shape_of(self, pod: Pod) -> Shape:
        """A pod's requests, including its claims, and its node constraints. It needs `looks_at = "anything"`."""
        demand = _demand_of(self, "self.shape_of")
        reads_of(pod).update((("spec_template",), ("pod", "status", "resource_claim_statuses")))
        return demand.shape_of(info_of(pod).pod)

    def shape_of_template(self, template: Mapping[str, Any], *, is_daemon_set: bool = False) -> Shape:
        """The `Shape` of the pods of a pod template, such as `spec["template"]` of a watched object. It is slow.

        Limits stand in for missing requests, and *is_daemon_set* adds the tolerations of DaemonSet pods. Claims and
        admission, such as LimitRanges, are ignored. Raises `ValueError` if the template is invalid.
        """
        return template_shape(self._berth.handle.cluster, template, is_daemon_set=is_daemon_set)

    def demand(self, most: int) -> Mapping[Shape, int]:
        """The number of scheduled and pending pods for each `Shape` that requests devices, for up to *most* shapes.

        The commonest comes first. It is the same object until a count changes. Needs `looks_at = "anything"`.
        """
        return _demand_of(self, "self.demand").commonest(most)

    def now(self) -> float:
        """The scheduler's time in seconds since 1970. In background code, it may be a second behind."""
        return self._berth.read_clock()

    def is_dry_run(self) -> bool:
        """True if the attempt only answers a question, as for `kubectl why`. The plugin must then record nothing."""
        return self._berth.handle.cluster.is_dry_run

    def skip_until_change(self) -> None:
        """Take `SKIP` as the answer of `pre_filter` for the next pods, without calling it.

        That ends with `changed`, with a change of a watched object, and with one of a node's labels, taints or
        `Nodes.daemon_pods`, or if a node comes or goes. Other pods do not end it. In a dry run, it has no effect.
        """
        if not self.is_dry_run():
            self._berth.skipped_inputs = self._berth.skip_inputs()

    def changed(self) -> None:
        """Drop the cached results, and requeue the rejected pods."""
        self._berth.note_change()


def _demand_of(plugin: Plugin, name: str) -> Demand:
    plugin._berth.read_cluster(name)  # noqa: SLF001 - private only for plugins
    if plugin.looks_at != "anything":  # shapes change with claims and with other pods
        raise UsageError(f'a plugin with looks_at = "{plugin.looks_at}" cannot read {name}: want "anything"')
    return plugin._berth.demand or devices_are_hidden()  # noqa: SLF001 - private only for plugins
