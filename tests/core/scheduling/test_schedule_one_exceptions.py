"""An exception in a plugin fails one pod and logs a traceback. Scheduling continues."""

from collections.abc import Callable, Hashable, Sequence

import pytest
from testkit.builders.objects import a_cluster
from testkit.builders.scheduling import cluster_of, with_metadata
from testkit.drivers.scheduler_core import a_world
from testkit.fakes.plugins import (
    Filter,
    NormalizedScore,
    Permit,
    PostBind,
    PostFilter,
    PreFilter,
    PreScore,
    Reserve,
    Score,
    profile_of,
)

from berth.api.meta import ObjectMeta
from berth.api.workloads import Namespace
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.cycle_state import CycleState as State
from berth.core.framework.interface import FrameworkPlugin
from berth.core.framework.run import run_post_bind
from berth.core.framework.status import unschedulable
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.pod_cycle import run_cycle
from berth.core.search.failure import Failure
from berth.core.search.nodes.find_nodes import NodeFinder
from berth.testing.builders import a_pod

MISTAKE = KeyError("never thought of")
TOLD = "KeyError: 'never thought of'"


class Epochal(Filter):
    """Raises while it reads cluster-wide state."""

    def epoch(self) -> Hashable:
        raise MISTAKE


class Clumsy(Reserve):
    """Raises at Unreserve."""

    def unreserve(self, state: State, pod: PodInfo, node_name: str) -> None:
        super().unreserve(state, pod, node_name)
        raise MISTAKE


class Deaf(PostBind):
    """Raises at PostBind."""

    def post_bind(self, state: State, pod: PodInfo, node_name: str) -> None:
        super().post_bind(state, pod, node_name)
        raise MISTAKE


def accepting(_node: str, _pod: PodInfo) -> bool:
    return False


def normalizer(cluster: Cluster) -> FrameworkPlugin:
    plugin = NormalizedScore("X", cluster, {"n1": 1, "n2": 2})
    plugin.fault = MISTAKE
    return plugin


POINTS: dict[str, Callable[[Cluster], Sequence[FrameworkPlugin]]] = {
    "PreFilter": lambda _: [PreFilter("X", MISTAKE)],
    "Filter": lambda c: [Filter("X", c, answer=MISTAKE)],
    "the epoch of a Filter": lambda c: [Epochal("X", c, accepting)],
    "PostFilter": lambda c: [Filter("F", c), PostFilter("X", MISTAKE)],
    "PreScore": lambda _: [PreScore("X", MISTAKE)],
    "Score": lambda c: [Score("X", c, MISTAKE)],
    "Normalize": lambda c: [normalizer(c)],
    "Reserve": lambda _: [Reserve("X", MISTAKE)],
    "Permit": lambda _: [Permit("X", MISTAKE)],
}


@pytest.mark.parametrize("make", POINTS.values(), ids=POINTS)
def test_the_pod_reports_an_exception_at(
    make: Callable[[Cluster], Sequence[FrameworkPlugin]], caplog: pytest.LogCaptureFixture
) -> None:
    cluster = cluster_of("n1", "n2")
    algorithm = NodeFinder(profile_of(*make(cluster)), cluster)
    outcome = run_cycle(algorithm, cluster, cluster.info(a_pod()), attempt_number=1)
    assert isinstance(outcome, Failure)
    assert TOLD in outcome.status.message
    assert "Traceback" in caplog.text
    assert cluster.counts()["pods"] == 0


def test_an_exception_in_a_signature_only_disables_caching() -> None:
    def sign(_pod: PodInfo) -> Hashable:
        raise MISTAKE

    cluster = cluster_of("n1")
    algorithm = NodeFinder(profile_of(Filter("X", cluster, accepting, signs=sign)), cluster)
    assert isinstance(run_cycle(algorithm, cluster, cluster.info(a_pod()), attempt_number=1), AssumedPod)


def test_an_exception_at_unreserve_does_not_stop_other_plugins(caplog: pytest.LogCaptureFixture) -> None:
    cluster = cluster_of("n1")
    diary = list[str]()
    profile = profile_of(Reserve("A", diary=diary), Clumsy("B", diary=diary), Permit("P", unschedulable("no")))
    outcome = run_cycle(NodeFinder(profile, cluster), cluster, cluster.info(a_pod()), attempt_number=1)
    assert isinstance(outcome, Failure)
    assert diary[2:] == ["B unreserves on n1", "A unreserves on n1"]
    assert "Unreserve of plugin B failed" in caplog.text
    assert cluster.counts()["pods"] == 0


def test_an_exception_at_post_bind_does_not_stop_other_plugins(caplog: pytest.LogCaptureFixture) -> None:
    first = Deaf("A")
    second = PostBind("B")
    pod = a_cluster().info(a_pod("web"))
    run_post_bind(profile_of(first, second), CycleState(), pod, "n1")
    assert first.heard == second.heard == [(pod.key, "n1")]
    assert "PostBind of plugin A failed" in caplog.text


class Rude(Exception):  # noqa: N818 - what it is called does not matter
    """An exception that no caller expects."""


OWN_STEPS = {
    "the search": "berth.core.search.nodes.find_nodes.NodeFinder.schedule",
    "the counting of a placement": "berth.core.cluster.table.nodes.NodeTable.add_pod",
    "the bookkeeping of bookings": "berth.core.search.trial_placement.run_reserve",
    "the handing over to the binding": "berth.core.scheduling.binding_cycle.Bindings.start",
}


@pytest.mark.parametrize("step", OWN_STEPS.values(), ids=OWN_STEPS)
def test_an_exception_outside_plugins_costs_one_attempt_of_one_pod(
    step: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def breaks_off(*_: object, **__: object) -> None:
        raise Rude("never thought of")

    world = a_world(nodes=("n1",))
    with monkeypatch.context() as patched:
        patched.setattr(step, breaks_off)
        report = world.add(a_pod("unlucky")).reported()
    assert (report.reason, report.message) == ("SchedulerError", "Rude: never thought of")
    assert "Traceback" in caplog.text
    assert world.cluster.counts()["pods"] == 0
    assert world.place(a_pod("unlucky")) == "E"
    world.cluster.validate()
    assert world.add(a_pod("lucky")).bound().node_name == "n1"


def test_a_pod_that_cannot_be_requeued_affects_no_other(monkeypatch: pytest.MonkeyPatch) -> None:
    def breaks_off(*_: object, **__: object) -> None:
        raise Rude

    world = a_world(nodes=("n1",))
    with monkeypatch.context() as patched:
        patched.setattr("berth.core.search.nodes.find_nodes.NodeFinder.schedule", breaks_off)
        patched.setattr("berth.core.scheduling.schedule_one.handle_failure", breaks_off)
        world.add(a_pod("unlucky"))
        assert world.next() == []
    assert not len(world.queue.in_flight._first_event)
    assert world.add(a_pod("lucky")).bound().node_name == "n1"


PARTS = ["taken", "taken_non_zero", "host_ports", "volumes", "label_set", "affinity_terms"]


@pytest.mark.parametrize("part", PARTS)
def test_a_pod_on_a_node_counts_in_full_or_not_at_all(part: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def breaks_off(_: PodInfo) -> None:
        raise Rude

    world = a_world(nodes=("n1",))
    pod = a_pod("p", cpu="1", on="n1")
    with monkeypatch.context() as patched:
        patched.setattr(PodInfo, part, property(breaks_off))
        with pytest.raises(Rude):
            world.add(pod)
    world.cluster.validate()
    assert world.cluster.table.usage("n1") == {}
    later = with_metadata(pod, resource_version="2", labels={"a": "b"})
    world.add(later)
    world.cluster.validate()
    assert world.cluster.table.usage("n1")["cpu"] == 1000


def test_a_raising_listener_stops_neither_other_listeners_nor_requeueing() -> None:
    world = a_world(nodes=("n1",))
    heard = list[str]()

    def listen(_: object, new: Namespace | None) -> None:
        heard.append("" if new is None else new.metadata.name)
        if len(heard) == 1:
            raise Rude

    world.cluster.objects.feed(NAMESPACE).follow(listen)
    world.cluster.objects.feed(NAMESPACE).follow(listen)
    with pytest.raises(Rude):
        world.put(NAMESPACE, Namespace(metadata=ObjectMeta(name="a")))
    assert heard == ["a", "a"]
    assert world.cluster.objects.get(NAMESPACE, "a") is not None
