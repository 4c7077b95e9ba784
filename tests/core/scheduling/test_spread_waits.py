"""The annotation berth.dev/relax-spread-after, from the wait to the binding."""

import math

import msgspec
import pytest
from msgspec.structs import replace
from testkit.builders.config import a_document, decoded, with_profile
from testkit.builders.groups import a_group
from testkit.drivers.recordings import taped_world
from testkit.drivers.shared_nodes import SharedNodes, theirs
from testkit.drivers.with_extenders import ClusterWithExtenders, a_gpu_pod, with_extender
from testkit.live.quotas import a_gpu_node, a_quota, a_team_pod, quota_profile, team_pods

from berth.api.pod import TopologySpreadConstraint
from berth.api.selectors import LabelSelector
from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION
from berth.api.workloads import Service
from berth.core.cluster.jobs.group_kinds import built_in_kinds
from berth.core.cluster.reservations.message_formatting import time_text
from berth.core.cluster.stores import kinds
from berth.core.messages.extender_calls import FilterReply
from berth.core.messages.metrics_observer import Observer
from berth.core.plugins.pod_topology_spread.constraints import HARD, SOFT, ZONE
from berth.core.search.nodes.find_nodes import NodeFinder
from berth.testing import a_world
from berth.testing.builders import a_node, a_pod
from berth.tools.records.encoding import LineEncoder

START_S = 1000  # of the drivers' clock
WEB = {"app": "web"}
SPREAD = TopologySpreadConstraint(
    max_skew=1, topology_key=ZONE, when_unsatisfiable=HARD, label_selector=LabelSelector(match_labels=WEB)
)


def fields_of(wait="1m", constraints=(SPREAD,)):
    return {
        "labels": WEB,
        "annotations": {} if wait is None else {RELAX_SPREAD_ANNOTATION: wait},
        "metadata": {"creation_timestamp": time_text(START_S)},
        "spec": {"topology_spread_constraints": constraints},
    }


def a_replica(name="p", wait="1m", constraints=(SPREAD,), **fields):
    return a_pod(name, cpu="1", **fields_of(wait, constraints), **fields)


def with_full_zone(world=None, *, free_cpu=1):
    """The spread allows only zone a, which is full. Zone b has one replica."""
    world = world or SharedNodes()
    world.set_node(a_node("a", cpu="1", labels={ZONE: "a"}))
    world.set_node(a_node("b", cpu=str(1 + free_cpu), labels={ZONE: "b"}))
    return world.add(
        a_pod("blocker", cpu="1", on="a", priority=9), a_pod("first", cpu="1", on="b", labels=WEB, priority=9)
    )


def set_wait(world, wait):
    pod = world.pod("p")
    world.update(replace(pod, metadata=replace(pod.metadata, annotations=fields_of(wait)["annotations"])))
    return world.run()


def test_the_pod_waits_with_the_usual_message_and_is_then_bound_unchanged():
    plain = with_full_zone().add(a_replica(wait=None)).run(400)
    world = with_full_zone().add(a_replica()).run(59)
    assert (plain.node_of("p"), world.node_of("p"), world.notes) == ("", "", plain.notes[:1])
    assert world.scheduler.dry_runs().attempt(world.pod("p")).node_name == ""
    assert (world.run(2).node_of("p"), world.reasons("S")) == ("b", ["Scheduled", "SpreadRelaxed"])
    assert world.cluster.placed(world.pod("p").uid).info.pod.spec.topology_spread_constraints == (SPREAD,)


class RelaxedBindings(Observer):
    count = 0

    def spread_relaxed(self):
        self.count += 1


def test_only_a_binding_from_the_second_search_is_counted_as_relaxed():
    counter = RelaxedBindings()
    world = with_full_zone(SharedNodes(observer=counter)).add(a_replica()).run(59)
    assert counter.count == 0
    world.run(2).end("blocker").add(a_replica("q", "0s")).run()
    assert (world.node_of("p"), world.node_of("q"), counter.count) == ("b", "a", 1)


def test_the_hard_constraints_come_first_after_the_wait():
    world = with_full_zone(free_cpu=60).end("blocker").add(a_replica(wait="0s")).run()
    assert (world.node_of("p"), world.reasons("S")) == ("a", ["Scheduled"])


@pytest.mark.parametrize("constraints", [(SPREAD,), (SPREAD, replace(SPREAD, when_unsatisfiable=SOFT))])
def test_the_relaxed_constraint_still_prefers_the_emptier_zone(constraints):
    world = with_full_zone(free_cpu=60).add(*(a_pod(name, on="b", labels=WEB) for name in "xyz"))
    world.set_node(a_node("c", cpu="2", labels={ZONE: "c"}))
    world.add(a_pod("other", cpu="1", on="c", labels=WEB), a_replica(wait="0s", constraints=constraints))
    assert world.run().node_of("p") == "c"


def test_an_equal_pod_without_the_annotation_shares_no_result():
    world = with_full_zone(free_cpu=5).add(a_replica("p", "0s"), a_replica("q", None), a_replica("r", "0s")).run()
    assert list(map(world.node_of, "pqr")) == ["b", "", "b"]


def test_hard_default_constraints_are_relaxed():
    default = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": HARD}
    args = {"defaultingType": "List", "defaultConstraints": [default]}
    world = SharedNodes(config=decoded(with_profile(pluginConfig=[{"name": "PodTopologySpread", "args": args}])))
    service = {"metadata": {"name": "web", "namespace": "default"}, "spec": {"selector": WEB}}
    world.put(kinds.SERVICE, msgspec.convert(service, Service))
    with_full_zone(world).add(a_replica(constraints=()))
    assert (world.run(59).node_of("p"), world.run(2).node_of("p")) == ("", "b")


def test_a_pod_without_a_hard_constraint_gets_one_search_and_no_timer(monkeypatch):
    searches = []
    schedule = NodeFinder.schedule
    monkeypatch.setattr(NodeFinder, "schedule", lambda *args, **more: searches.append(1) or schedule(*args, **more))
    world = with_full_zone(free_cpu=0).add(a_replica("p", "0s", ()), a_replica("q", "1m", ())).run()
    assert (len(searches), world.scheduler.next_deferred_s) == (2, math.inf)


def test_after_the_wait_freed_resources_in_another_zone_requeue_the_pod():
    world = with_full_zone().add(a_pod("job", cpu="1", on="b"), a_replica()).run(70)
    assert (world.node_of("p"), world.end("job").run(11).node_of("p")) == ("", "b")


def test_a_free_node_in_another_zone_is_better_than_a_preemption():
    world = with_full_zone().add(a_replica(wait="0s", priority=10)).run()
    assert (world.node_of("p"), world.evicted()) == ("b", [])


def test_the_pod_preempts_once_in_another_zone_and_is_bound_there():
    world = with_full_zone().add(a_pod("victim", cpu="1", on="b"), a_replica(priority=5)).run(59)
    assert world.evicted() == []
    assert world.run(5).evicted() == ["victim"]
    assert (world.run(20).end("victim").run(15).node_of("p"), world.evicted()) == ("b", ["victim"])


def test_a_reservation_for_a_starved_pod_may_be_in_another_zone():
    config = decoded(a_document(heldRoom={"forPodsAfter": "10s"}))
    world = with_full_zone(SharedNodes(config=config), free_cpu=0)
    world.set_node(a_node("b2", cpu="2", labels={ZONE: "b"}))
    world.add(a_pod("one", cpu="1", on="b2"), a_pod("two", cpu="1", on="b2"))
    world.add(a_pod("p", cpu="2", **fields_of())).run(59)
    assert world.reasons("RoomHeld") == []
    world.run(5).end("one").add(a_pod("small", cpu="1")).run(15)
    assert (world.node_of("small"), world.end("two").run(15).node_of("p")) == ("", "b2")


def test_a_placeholder_for_a_starved_pod_may_be_in_another_zone():
    world = with_full_zone(free_cpu=2).add(theirs("one", on="b"), theirs("two", on="b"))
    world.change_node("a", unschedulable=True).add(a_replica(wait="0s"), theirs("rival"), theirs("next")).run(1)
    assert world.end("one").run(0.05).they_bind("rival", "b").run(2).kept() == ["b"]


def test_a_queue_reclaims_its_guarantee_in_another_zone():
    selector = {"matchLabels": WEB}
    spread = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": HARD, "labelSelector": selector}
    replicas = team_pods("web", 2, labels=WEB, topologySpreadConstraints=[spread])
    replicas[1]["metadata"]["annotations"] = {RELAX_SPREAD_ANNOTATION: "1m"}
    replicas[1]["metadata"]["creationTimestamp"] = "2030-01-07T12:00:00Z"  # the start of `a_world`
    nodes = a_gpu_node("a", 0, labels={ZONE: "a"}), a_gpu_node("b", 2, labels={ZONE: "b"})
    quotas = a_quota("web", 2), a_quota("other", 0)
    config = {"profiles": [quota_profile()]}
    world = a_world(*nodes, *quotas, replicas[0], a_team_pod("other", "borrower"), config=config)
    assert (world.place(replicas[1]).node, world.evicted) == (None, [])
    world.advance(75)
    assert (world.outcome(replicas[1]).node, world.evicted) == ("b", ["borrower"])


def test_the_check_before_a_binding_beside_another_scheduler_keeps_the_spread_relaxed():
    world = with_full_zone().add(theirs("old", on="b"), a_replica(wait="0s"), theirs("rival")).run(2)
    world.end("old").run(0.1).add(theirs("tiny", "0", on="b")).run(3)
    assert (world.node_of("p"), world.reasons("FailedScheduling")) == ("b", ["FailedScheduling"])


@pytest.mark.parametrize(
    ("old", "new", "node"), [(None, "0s", "b"), ("1h", "10s", "b"), ("10s", "1h", ""), ("10s", None, "")]
)
def test_a_changed_annotation_takes_effect(old, new, node):
    world = with_full_zone().add(a_replica(wait=old)).run(2)
    assert set_wait(world, new).run(10).node_of("p") == node


def test_a_deleted_pod_leaves_no_timer():
    world = with_full_zone().add(a_replica()).run()
    assert world.scheduler.next_deferred_s == START_S + 60
    assert world.end("p").scheduler.next_deferred_s == math.inf


def test_a_new_leader_counts_from_the_creation():
    world = with_full_zone().run(50).add(a_replica())
    assert (world.run(9).node_of("p"), world.run(2).node_of("p")) == ("", "b")


@pytest.mark.parametrize("wait", ["-1s", "300", "25h", "", "soon", pytest.param("1s" * 9999, id="long")])
def test_an_invalid_value_gets_one_warning_and_the_spread_stays_hard(wait):
    world = with_full_zone().add(a_replica(wait=wait)).run(400)
    (note,) = (each.note for each in world.recorded if each.reason == "InvalidAnnotation")
    assert note.startswith(f'metadata.annotations[{RELAX_SPREAD_ANNOTATION}]: Invalid value: "{wait[:32]}"')
    assert (world.node_of("p"), "from 0s to 24h" in note) == ("", True)
    assert len(set_wait(world, "later").reasons("InvalidAnnotation")) == 2


def test_a_member_of_a_gang_keeps_its_constraints():
    world = with_full_zone(SharedNodes(gates={"GenericWorkload": True}))
    world.put(built_in_kinds("v1beta1", composite=False)[0], a_group("job", min_count=1))
    world.add(a_replica(wait="0s", group="job")).run(70)
    assert (world.node_of("p"), world.scheduler.dry_runs().spread_relaxes_at_s(world.pod("p"))) == ("", math.inf)


def test_an_extender_is_asked_about_the_nodes_of_each_search():
    world = with_full_zone(ClusterWithExtenders(with_extender(), 0)).delete(a_pod("blocker"))
    assert world.add(a_gpu_pod(**fields_of("0s"))).asked() == ["filter p a"]
    assert world.reply(FilterReply([])) == ["filter p a b"]
    world.reply(FilterReply(["b"]))
    assert [(each.node_name, each.info.is_spread_relaxed) for each in world.bindings] == [("b", True)]


def test_dry_runs_search_twice_but_the_evaluation_for_shadow_does_not():
    dry_runs = with_full_zone().scheduler.dry_runs()
    pod = a_replica(wait="0s")
    assert dry_runs.attempt(pod).node_name == "b"
    assert "PodTopologySpread" not in dry_runs.verdicts(pod).codes
    assert dry_runs.evaluate(dry_runs.info(pod), preempt=False).found is None


def test_a_replay_repeats_the_decisions_before_and_after_the_wait():
    world, tape = taped_world()
    with_full_zone(world).add(a_replica()).settle(61)
    assert [each.node for each in tape.decisions()] == ["", "b"]
    tape.check()


def test_a_recording_keeps_the_annotation():
    assert LineEncoder().metadata(a_replica().metadata).annotations == {RELAX_SPREAD_ANNOTATION: "1m"}
