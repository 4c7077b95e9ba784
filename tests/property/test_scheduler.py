"""Whatever the API server does: no pod is lost, none is placed where it does not fit, and the view converges."""

import math
from itertools import combinations

from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule
from msgspec.structs import replace
from testkit.builders.objects import a_handle
from testkit.drivers.scheduler_core import DrivenCluster, a_world
from testkit.effort import cases
from testkit.fakes.lagging_api import Api
from testkit.generators.conflicting_pods import (
    FEW_NODES,
    KINDS,
    NODE_NAMES,
    SOUND_KINDS,
    kinds,
    nodes,
    roomy_node,
    sound_kinds,
)

from berth.api.meta import PodKey, PodUid
from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.quantity import milli, nano_value, value, whole
from berth.api.requests import CPU, PODS
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import ANY_ADDRESS, HostPort, PodInfo
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import NodeStatuses, PermitResult, PostFilterResult
from berth.core.framework.status import SUCCESS, Code, Status, unschedulable
from berth.core.registry import IN_TREE
from berth.core.scheduling.binding_cycle import AssumedPod

NAMES = st.integers(0, 9).map(lambda number: PodKey(f"default/p{number}"))
IMPORTANCE = st.integers(0, 3)
LONGEST_BACKOFF_S = 11
PATIENT = 2  # pods of this priority wait in Permit
PLUGINS = (
    "SchedulingGates",
    "NodeUnschedulable",
    "NodeName",
    "TaintToleration",
    "NodeAffinity",
    "NodePorts",
    "NodeResourcesFit",
    "NodeResourcesBalancedAllocation",
    "ImageLocality",
)


class Books:
    """Tracks reservations, and makes some pods wait in Permit."""

    name = "Books"

    def __init__(self) -> None:
        self.booked: dict[PodUid, str] = {}

    def reserve(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del state
        assert pod.uid not in self.booked, "the pod was booked already, and that was not taken back"
        self.booked[pod.uid] = node_name
        return SUCCESS

    def unreserve(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        del state
        assert self.booked.pop(pod.uid, node_name) == node_name

    def permit(self, state: CycleState, pod: PodInfo, node_name: str) -> PermitResult:
        del state, node_name
        return PermitResult(Status(Code.WAIT) if pod.priority == PATIENT else SUCCESS, 60)


class Nominating:
    """Nominates high-priority pods, without evicting any."""

    name = "Nominating"

    def post_filter(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        del state, statuses
        if pod.priority == 0:
            return PostFilterResult(unschedulable("not important"))
        return PostFilterResult(SUCCESS, NODE_NAMES[pod.priority % 2])


class Scheduling(RuleBasedStateMachine):
    """A scheduler, an API server, and bindings on their way between them."""

    @initialize(first=st.lists(nodes(), max_size=3), few=st.lists(sound_kinds, min_size=1, max_size=3))
    def start(self, first: list[Node], few: list[str]) -> None:
        cluster = Cluster()
        self.books = Books()
        in_tree = [IN_TREE[name](None, a_handle(cluster)) for name in PLUGINS]
        self.world: DrivenCluster = a_world(*in_tree, self.books, Nominating(), nodes=(), cluster=cluster)
        self.api = Api(self.world)
        self.few = few
        for node in first:
            self.api.set_node(node)
        self.api.let_through()

    @property
    def bindings(self) -> dict[PodUid, AssumedPod]:
        by_pod = {placement.info.uid: placement for placement in self.world.bindings}
        assert len(by_pod) == len(self.world.bindings)
        return dict(sorted(by_pod.items()))

    # -- the API server -------------------------------------------------------------------------------------------

    @rule(kind=st.none() | st.none() | kinds, names=st.lists(NAMES, min_size=1, max_size=6), priority=IMPORTANCE)
    def create(self, kind: str | None, names: list[PodKey], priority: int) -> None:
        """Create pods, mostly of a few kinds, so that they get into each other's way."""
        for number, name in enumerate(names):
            any_kind = kind or self.few[number % len(self.few)]
            self.api.create_pod(any_kind, name.partition("/")[2], priority=priority)

    @rule(kind=sound_kinds, name=NAMES, node=FEW_NODES)
    def create_bound(self, kind: str, name: PodKey, node: str) -> None:
        self.api.create_pod(kind, name.partition("/")[2], on=node)

    @precondition(lambda self: self.api.pods)
    @rule(data=st.data(), label=st.sampled_from("ab"))
    def relabel(self, data: st.DataObject, label: str) -> None:
        self.api.change_pod(
            self.some_pod(data), lambda pod: replace(pod, metadata=replace(pod.metadata, labels={label: ""}))
        )

    @precondition(lambda self: self.api.pods)
    @rule(data=st.data(), node=st.sampled_from(("", *NODE_NAMES[:2])))
    def nominate(self, data: st.DataObject, node: str) -> None:
        self.api.nominate(self.api.pods[self.some_pod(data)], node)

    @precondition(lambda self: self.api.pods)
    @rule(data=st.data())
    def mark_for_deletion(self, data: st.DataObject) -> None:
        self.api.mark_for_deletion(self.some_pod(data))

    @precondition(lambda self: self.api.pods)
    @rule(data=st.data())
    def delete(self, data: st.DataObject) -> None:
        self.api.delete_pod(self.some_pod(data))

    @precondition(lambda self: self.api.pods)
    @rule(data=st.data())
    def replace_by_another_of_its_name(self, data: st.DataObject) -> None:
        key = self.some_pod(data)
        self.api.delete_pod(key)
        self.api.create_pod(SOUND_KINDS[0], key.partition("/")[2])

    @precondition(lambda self: self.api.pods)
    @rule(data=st.data(), node=FEW_NODES)
    def bind_by_others(self, data: st.DataObject, node: str) -> None:
        pod = self.api.pods[self.some_pod(data)]
        if is_sound(pod):
            self.api.bind(pod, node)

    def some_pod(self, data: st.DataObject) -> PodKey:
        """Prefer a pod that is being bound, because races are most likely there."""
        moving = [bind.info.key for bind in self.bindings.values() if bind.info.key in self.api.pods]
        return data.draw(st.sampled_from(sorted(moving or self.api.pods)))

    @rule(node=nodes())
    def set_node(self, node: Node) -> None:
        self.api.set_node(node)

    @rule(name=FEW_NODES)
    def remove_node(self, name: str) -> None:
        self.api.remove_node(name)

    @rule(many=st.integers(1, 4))
    def let_through(self, many: int) -> None:
        self.api.let_through(many)

    @rule()
    def list_anew(self) -> None:
        self.api.list_anew()

    # -- the scheduler --------------------------------------------------------------------------------------------

    @rule(shown=st.sampled_from((0, 2, 9, 9)))
    def run(self, shown: int) -> None:
        """Show some changes, and decide about all pods that are ready."""
        self.api.let_through(shown)
        self.decide()

    def decide(self) -> None:
        while (outcome := self.world.next()) is not None:
            if isinstance(outcome, AssumedPod):
                self.check_fit(outcome)
        self.write_nominations()

    def write_nominations(self) -> None:
        for patch in self.world.patches_sent:
            if patch.nominated_node_name is not None:
                self.api.nominate(patch.pod, patch.nominated_node_name)
        self.world.requests.clear()

    @precondition(lambda self: self.bindings)
    @rule(data=st.data(), allow=st.booleans())
    def settle_permission(self, data: st.DataObject, allow: bool) -> None:
        waiting = self.world.parts.waiting.get(data.draw(st.sampled_from(sorted(self.bindings))))
        if waiting is not None and allow:
            waiting.allow("Books")
        elif waiting is not None:
            waiting.reject("Books", "rejected")
        self.world.tick()

    @precondition(lambda self: self.bindings)
    @rule(data=st.data(), fails=st.sampled_from((False, False, True)))
    def carry_on(self, data: st.DataObject, fails: bool) -> None:
        self.carry(data.draw(st.sampled_from(sorted(self.bindings))), fails=fails)

    def carry(self, uid: PodUid, *, fails: bool = False) -> None:
        """Answer the pod's binding, unless it waits in Permit."""
        bind = self.bindings[uid]
        if uid in self.world.parts.waiting:
            return
        if not fails and self.api.bind(bind.info.pod, bind.node_name):
            self.world.succeed(bind)
        else:
            self.world.fail(bind)
        self.write_nominations()

    @rule(seconds=st.sampled_from((0.5, 3, 20, 400)))
    def let_time_pass(self, seconds: float) -> None:
        self.world.tick(seconds)

    # -- what always holds ----------------------------------------------------------------------------------------

    def check_fit(self, bind: AssumedPod) -> None:
        """The pod fits on its node in the scheduler's cache, including assumed pods."""
        table = self.world.cluster.table
        row = table.row_of(bind.node_name)
        assert row is not None
        offered = self.world.nodes[bind.node_name].status.allocatable
        pods = list(table.pods(row).values())
        assert len(pods) <= value(offered[PODS])
        for name, many in bind.info.asked.items():
            if many:
                room = (milli if name == CPU else whole)(nano_value(offered.get(name, "0")))
                assert sum(pod.asked.get(name, 0) for pod in pods) <= room, name
        ports = [(pod.uid, port) for pod in pods for port in pod.host_ports]
        for (one, port), (other, another) in combinations(ports, 2):
            assert one == other or bind.info.uid not in (one, other) or not clash(port, another)

    @invariant()
    def nothing_is_lost(self) -> None:
        if not hasattr(self, "api"):
            return
        world = self.world
        world.cluster.validate()
        waiting = [entry.uid for entry in world.queue.entries()]
        assert len(waiting) == len(set(waiting))
        assert len(world.queue.in_flight._first_event) == len(world.parts.waiting)
        for pod in world.listed.values():
            placed = world.cluster.placed(pod.uid)
            if pod.spec.node_name:
                assert pod.uid not in waiting
                assert placed is not None
                assert (placed.node_name, placed.assumed) == (pod.spec.node_name, False)
            elif pod.metadata.deletion_timestamp is None:
                assert (pod.uid in waiting) + (placed is not None) == 1, pod.key
        listed = {pod.uid for pod in world.listed.values()}
        assert listed.issuperset(waiting)
        self.check_assumed(listed)

    def check_assumed(self, listed: set[PodUid]) -> None:
        """An assumed pod is being bound, or awaits its watch event. A reserved pod is assumed or bound."""
        true = {pod.uid: pod for pod in self.api.pods.values()}
        for uid, node_name in self.books.booked.items():
            assert uid in self.bindings or uid not in true or true[uid].spec.node_name == node_name
        for uid in self.world.cluster._placed:
            if self.world.cluster.is_assumed(uid):
                assert uid in self.bindings or uid not in true or true[uid].spec.node_name
                assert uid in listed or uid in self.bindings

    # -- how it ends ----------------------------------------------------------------------------------------------

    def teardown(self) -> None:
        if hasattr(self, "api"):
            self.come_to_rest()
            self.check_rest()
            self.make_room()
            self.world.scheduler._leftover_flush_at_s = math.inf  # events alone must wake the pods
            for _ in range(12):
                self.world.tick(LONGEST_BACKOFF_S)
                self.decide()
                self.come_to_rest()
            self.nothing_is_lost()
            for pod in self.api.pods.values():
                done = pod.spec.node_name or pod.metadata.deletion_timestamp
                assert done or not is_sound(pod), f"{pod.key} was never placed"

    def come_to_rest(self) -> None:
        self.api.let_through()
        for waiting in self.world.parts.waiting.values():
            waiting.allow("Books")
        self.world.tick()
        for uid in self.bindings:
            self.carry(uid)
        self.api.let_through()

    def check_rest(self) -> None:
        """With no bindings or events pending, the cache equals the API server's state."""
        self.nothing_is_lost()
        cluster = self.world.cluster
        assert self.world.listed == self.api.pods
        counted = {uid: placed.node_name for uid, placed in cluster._placed.items()}
        assert counted == {pod.uid: pod.spec.node_name for pod in self.api.pods.values() if pod.spec.node_name}
        assert cluster.counts()["assumed_pods"] == 0
        assert {cluster.table.name(row) for row in cluster.table.live_rows().tolist()} == set(self.api.nodes)

    def make_room(self) -> None:
        for name in NODE_NAMES:
            self.api.set_node(roomy_node(name))
        for number in range(12):
            self.api.set_node(roomy_node(f"more{number:02}"))
        self.api.let_through()


def is_sound(pod: Pod) -> bool:
    """True if the pod's requests are valid quantities."""
    return pod.spec.containers != KINDS["has no amounts"].spec.containers


def clash(port: HostPort, other: HostPort) -> bool:
    same_address = port.ip == other.ip or ANY_ADDRESS in (port.ip, other.ip)
    return same_address and (port.protocol, port.port) == (other.protocol, other.port)


TestScheduling = Scheduling.TestCase
TestScheduling.settings = settings(max_examples=cases(80), stateful_step_count=40, deadline=None)
