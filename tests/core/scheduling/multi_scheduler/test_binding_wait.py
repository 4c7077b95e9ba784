import pytest
from msgspec.structs import replace
from testkit.builders.devices import a_device_claim, a_device_class, a_slice
from testkit.builders.groups import a_group, members_of
from testkit.builders.storage import a_claim, a_class, a_volume, claim, with_objects
from testkit.drivers.shared_nodes import SharedNodes, theirs

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm
from berth.api.meta import Condition, OwnerReference
from berth.api.node import Taint
from berth.api.pod import PodResourceClaim, Toleration
from berth.api.selectors import LabelSelector
from berth.core.cluster.jobs.group_kinds import built_in_kinds
from berth.core.cluster.stores import kinds
from berth.core.messages.core_events import Stopping, WriteResult
from berth.core.messages.instructions import BindPod, CreateObject, PatchObject
from berth.testing.builders import a_node, a_pod, a_port

PORT = [a_port(80)]
OF_EXTENDER = {"example.com/vgpu": "1"}


def with_freed_slot(*foreign, **own):
    """One node with room for one pod, which the own pod and the *foreign* ones have waited for."""
    world = SharedNodes(1).add(theirs("old", on="n1"), a_pod("own", cpu="1", **own), *foreign).run(2)
    return world.end("old").run()


def test_the_other_scheduler_gets_a_slot_that_both_want_and_our_pod_is_notified():
    world = with_freed_slot(theirs("rival")).run(0.25)
    world.they_bind("rival", "n1").run(20)
    assert world.node_of("own") == ""
    assert any("filled by another scheduler" in note for note in world.notes)
    assert world.kept() == []


def test_a_pod_that_has_lost_its_slot_goes_to_another_node_without_an_event():
    world = SharedNodes(2, 1).add(theirs("rival", "2"), a_pod("own", cpu="1")).run()
    assert world.cluster.placed(world.pod("own").uid).node_name == "n1"
    assert world.they_bind("rival", "n1").run().node_of("own") == "n2"


def test_a_slot_that_the_other_leaves_unused_is_protected_before_the_binding_and_released_with_it():
    world = with_freed_slot(theirs("rival"))
    assert (world.run(0.29).kept(), world.node_of("own")) == ([], "")
    assert (world.run(0.22).kept(), world.node_of("own")) == (["n1"], "")
    assert world.pod("own").status.nominated_node_name == "n1", "for autoscalers"
    assert (world.run(0.4).kept(), world.node_of("own")) == ([], "n1")


def test_a_binding_that_was_on_its_way_before_the_placeholder_is_not_overbooked():
    world = with_freed_slot(theirs("rival")).run(0.6)
    world.bind(world.pod("rival"), "n1")
    assert (world.run(5).node_of("own"), world.pod("own").status.nominated_node_name, world.kept()) == ("", "", [])


UNHINDERED = {
    "tolerates everything": theirs("rival", tolerations=[Toleration(operator="Exists")]),
    "has a higher priority": theirs("rival", priority=5),
    "asks for the resource of an extender": theirs("rival", requests=OF_EXTENDER, verdict="1 Insufficient cpu."),
}


@pytest.mark.parametrize("is_refused", [False, True])
@pytest.mark.parametrize("rival", UNHINDERED.values(), ids=UNHINDERED)
def test_a_pod_waits_but_for_a_second_at_most_for_a_competitor_that(rival, is_refused):
    world = with_freed_slot(rival)
    world.admit = lambda pod: WriteResult.REFUSED if is_refused else pod
    assert (world.run(0.65).node_of("own"), world.run(0.3).node_of("own")) == ("", "n1")


NO_RIVALS = {
    "it is too large": theirs("rival", "2"),
    "it selects other nodes": theirs("rival", node_selector={"pool": "other"}),
    "it is gated": theirs("rival", gates=["example.com/gate"]),
    "its scheduler has never been seen at work": theirs("rival", is_tried=False),
    "both fit": theirs("rival", "0"),
    "its request is no amount": theirs("rival", "much"),
    "its scheduler misses a resource": theirs(
        "rival", requests=OF_EXTENDER, verdict="1 Insufficient example.com/vgpu."
    ),
}


@pytest.mark.parametrize("rival", NO_RIVALS.values(), ids=NO_RIVALS)
def test_a_pod_is_bound_at_once_and_without_a_placeholder_beside_a_foreign_pod_if(rival):
    assert with_freed_slot(rival).writes == [BindPod]


def test_a_foreign_pod_is_no_competitor_on_a_node_without_the_resource_that_other_nodes_offer():
    world = SharedNodes(1)
    world.set_node(a_node("gpus", cpu="0", resources=OF_EXTENDER))
    assert world.add(theirs("rival", requests=OF_EXTENDER), a_pod("own", cpu="1")).run().node_of("own") == "n1"


def with_claims(*devices):
    world = SharedNodes(1)
    world.put(kinds.DEVICE_CLASS, a_device_class())
    world.put(kinds.RESOURCE_SLICE, a_slice("slice", *devices, on="n1"))
    for name in ("theirs", "ours"):
        world.put(kinds.RESOURCE_CLAIM, a_device_claim(name))
    claims = (PodResourceClaim(name="device", resource_claim_name="theirs"),)
    return world.add(theirs("rival", spec={"resource_claims": claims}, tolerations=[Toleration(operator="Exists")]))


def test_a_foreign_pod_that_waits_for_a_device_is_a_competitor_only_where_one_is_free():
    assert with_claims().add(a_pod("own", cpu="1")).run().writes == [BindPod]
    assert with_claims("gpu").add(a_pod("own", cpu="1")).run().writes == []


def test_a_foreign_pod_that_a_taint_keeps_off_is_no_competitor():
    world = SharedNodes(1).change_node("n1", taints=(Taint(key="ours", effect="NoSchedule"),))
    world.add(theirs("rival"), a_pod("own", cpu="1", tolerations=[Toleration(key="ours", operator="Exists")]))
    assert world.run().node_of("own") == "n1"


def test_a_foreign_pod_that_has_left_the_resources_of_a_node_unused_is_no_competitor_there():
    world = SharedNodes(2, 2).add(theirs("old", "2", on="n2"), theirs("rival", "2")).run(2)
    assert world.add(a_pod("first", cpu="2")).run().node_of("first") == "n1"
    assert world.end("old").add(a_pod("second", cpu="2")).run().node_of("second") == "", "this room is new"


def test_a_foreign_pod_that_never_takes_the_freed_slot_delays_each_pod_by_less_than_a_second():
    world = SharedNodes(1).add(theirs("rival"))
    for name in (f"own-{number}" for number in range(8)):
        assert world.add(a_pod(name, cpu="1")).run(0.95).node_of(name) == "n1"
        world.end(name)


def test_foreign_pods_that_fit_beside_ours_one_by_one_but_not_together_are_waited_for():
    world = SharedNodes(2).add(theirs("a"), theirs("b"), a_pod("own", cpu="1")).run()
    assert world.node_of("own") == ""
    assert world.they_bind("a", "n1").they_bind("b", "n1").run(5).node_of("own") == ""


def test_a_host_port_is_not_given_twice():
    world = SharedNodes(8).add(theirs("rival", ports=PORT), a_pod("own", cpu="1", ports=PORT)).run()
    assert world.they_bind("rival", "n1").run(5).node_of("own") == ""


def test_our_pod_repels_one_of_many_foreign_pods_that_differ_only_in_their_labels():
    world = SharedNodes()
    world.set_node(a_node("n1", cpu="64", labels={"zone": "a"}))
    world.add(*(theirs(name, labels={"app": name}) for name in ("first", "rival", "last")))
    assert world.add(a_pod("own", cpu="1", spec=repelling("rival"))).run().node_of("own") == ""


def test_a_burst_of_new_foreign_pods_delays_nothing_on_mostly_empty_nodes():
    world = SharedNodes(*[16] * 10).add(theirs("first", is_tried=False)).they_bind("first", "n1")
    world.add(*(theirs(f"new-{i}", is_tried=False) for i in range(50)), a_pod("own", cpu="1"))
    assert world.run().node_of("own") != ""


def repelling(label):
    term = PodAffinityTerm(label_selector=LabelSelector(match_labels={"app": label}), topology_key="zone")
    anti = PodAffinity(required_during_scheduling_ignored_during_execution=(term,))
    return {"affinity": Affinity(pod_anti_affinity=anti)}


@pytest.mark.parametrize("repeller", ["own", "rival"])
def test_pods_that_repel_each_other_are_not_both_bound_on_a_mostly_empty_node(repeller):
    specs = {"own": {}, "rival": {}} | {repeller: repelling("rival" if repeller == "own" else "own")}
    world = SharedNodes()
    world.set_node(a_node("n1", cpu="8", labels={"zone": "a"}))
    world.add(theirs("rival", labels={"app": "rival"}, spec=specs["rival"]), theirs("alike", spec=specs["rival"]))
    world.add(a_pod("own", cpu="1", labels={"app": "own"}, spec=specs["own"])).run(0.1)
    assert world.they_bind("rival", "n1").run(5).node_of("own") == ""


DRAINED = Taint(key="ToBeDeletedByClusterAutoscaler", effect="NoSchedule")
MEANWHILE = {
    "the node is cordoned": lambda world: world.change_node("n1", unschedulable=True),
    "the node is tainted": lambda world: world.change_node("n1", taints=(DRAINED,)),
    "the node loses its label": lambda world: world.set_node(a_node("n1", cpu="1")),
    "the node shrinks": lambda world: world.set_node(a_node("n1", cpu="500m", labels={"zone": "a"})),
    "the node is deleted": lambda world: world.remove_node("n1"),
    "a pod that it repels lands": lambda world: world.add(theirs("it", "0", on="n1", labels={"app": "it"})),
    "a pod that repels it lands in its zone": lambda world: world.add(
        theirs("it", "0", on="n2", spec=repelling("own"))
    ),
    "another scheduler nominates a pod": lambda world: world.update(theirs("rival", nominated="n1")),
}


def waiting_in_zone(*pods, **options):
    world = SharedNodes(**options)
    for name, cpu in (("n1", "1"), ("n2", "0")):
        world.set_node(a_node(name, cpu=cpu, labels={"zone": "a"}))
    return world.add(theirs("rival"), *pods)


OWN = {"labels": {"app": "own"}, "node_selector": {"zone": "a"}, "spec": repelling("it")}


@pytest.mark.parametrize("after_s", [0.1, 0.69])
@pytest.mark.parametrize("change", MEANWHILE.values(), ids=MEANWHILE)
def test_a_pod_that_has_waited_is_not_bound_if_meanwhile(change, after_s):
    world = waiting_in_zone(a_pod("own", cpu="1", **OWN)).run(after_s)
    change(world)
    assert (BindPod in world.run(20).writes, world.kept()) == (False, [])


def test_a_pod_that_repels_its_equals_does_not_repel_itself():
    world = waiting_in_zone(a_pod("own", cpu="1", labels={"app": "own"}, spec=repelling("own")))
    assert world.run(1).node_of("own") == "n1"


@pytest.mark.parametrize("is_cordoned", [False, True])
def test_a_member_that_has_only_waited_for_another_member_is_evaluated_again(is_cordoned):
    world = SharedNodes(1, 1, gates={"GenericWorkload": True})
    world.set_node(a_node("n1", cpu="1", labels={"pool": "shared"}))
    world.put(built_in_kinds("v1beta1", composite=False)[0], a_group("g", 2))
    world.add(theirs("rival", node_selector={"pool": "shared"}), *members_of("g", 2, cpu="1")).run(0.2)
    world.change_node("n2", unschedulable=is_cordoned).run(5)
    assert world.writes.count(BindPod) == (0 if is_cordoned else 2)


def test_of_two_berths_that_want_one_slot_only_one_binds():
    worlds = [SharedNodes(1, namespace=""), SharedNodes(1, namespace="")]
    for world, own, other in zip(worlds, "ab", "ba", strict=True):
        world.add(theirs(other), a_pod(own, cpu="1"))
    for _ in range(300):
        for world, own, other in zip(worlds, "ab", worlds[::-1], strict=True):
            pod = world.run(0.01).pod(own)
            seen = other.pod(own)
            if (seen.spec.node_name, seen.status.nominated_node_name) != (
                pod.spec.node_name,
                pod.status.nominated_node_name,
            ):
                status = replace(seen.status, nominated_node_name=pod.status.nominated_node_name)
                other.update(replace(seen, spec=replace(seen.spec, node_name=pod.spec.node_name), status=status))
    assert sum(world.writes.count(BindPod) for world in worlds) == 1


def test_a_waiting_pod_frees_its_resources_if_it_is_deleted_or_preempted():
    world = with_freed_slot(theirs("rival")).add(a_pod("important", cpu="1", priority=9)).run(5)
    assert (world.node_of("important"), world.node_of("own"), world.evicted()) == ("n1", "", [])
    world = with_freed_slot(theirs("rival")).run(0.6).end("own").run(1)
    assert (world.cluster.counts()["pods"], world.kept(), CreateObject in world.writes) == (0, [], True)


def test_a_scheduler_that_stops_binds_no_waiting_pod_and_removes_its_placeholder():
    world = with_freed_slot(theirs("rival")).run(0.55)
    world.send(Stopping())
    assert world.scheduler.has_placeholders
    world.scheduler._suspended.has_work = lambda: False  # as the loop of a stopping process
    assert (world.run(1.2).node_of("own"), world.kept(), world.scheduler.has_placeholders) == ("", [], False)


def after_foreign_binding(*cpus):
    return SharedNodes(1, *cpus).add(theirs("earlier", is_tried=False)).they_bind("earlier", "n1")


def test_the_last_resources_of_a_node_are_protected_before_the_binding_while_foreign_pods_keep_coming():
    world = after_foreign_binding(1).add(a_pod("own", cpu="1")).run()
    assert not world.add(theirs("next", is_tried=False)).they_may_bind("next", "n2")
    assert (world.run(0.45).node_of("own"), world.kept()) == ("n2", [])


def test_a_pod_that_may_come_counts_in_addition_to_the_pending_ones():
    world = after_foreign_binding(2).add(theirs("pending", is_tried=False), a_pod("own", cpu="1")).run()
    assert (world.kept(), world.node_of("own")) == (["n2"], "")


@pytest.mark.parametrize(("cpus", "quiet_s"), [(2, 0), (1, 31)], ids=["both would fit", "none has come for a while"])
def test_no_placeholder_is_created_against_a_pod_that_may_come_if(cpus, quiet_s):
    assert after_foreign_binding(cpus).run(quiet_s).add(a_pod("own", cpu="1")).run().writes == [BindPod]


@pytest.mark.parametrize(("priority", "is_kept_off"), [(9, True), (2_000_000_000, False)], ids=["a user's", "critical"])
def test_a_binding_is_protected_against_the_priority_of_recent_pods(priority, is_kept_off):
    fields = {"is_tried": False, "priority": priority, "spec": {"priority_class_name": "high"}}
    world = SharedNodes(1, 1).add(theirs("earlier", **fields)).they_bind("earlier", "n1")
    world.add(a_pod("own", cpu="1")).run().add(theirs("next", **fields))
    assert world.they_may_bind("next", "n2") != is_kept_off
    assert (world.run(0.45).node_of("own"), world.kept()) == ("n2", [])


def test_the_next_pod_of_a_stateful_set_is_expected_when_the_last_has_ended():
    old = theirs("db-0", on="n1")
    owners = (OwnerReference(kind="StatefulSet", uid="db", controller=True),)
    world = SharedNodes(1).add(replace(old, metadata=replace(old.metadata, owner_references=owners)))
    world.add(theirs("earlier", "0", is_tried=False)).they_bind("earlier", "n1").add(a_pod("own", cpu="1")).run(60)
    assert (world.end("db-0").run().kept(), world.node_of("own")) == (["n1"], "")


def test_a_pod_does_not_yield_to_a_lower_priority():
    world = SharedNodes(1).add(theirs("rival"), a_pod("own", cpu="1", priority=9)).run()
    assert (world.kept(), world.run(0.45).node_of("own")) == (["n1"], "n1")


@pytest.mark.parametrize("after_s", [0.0, 0.2])
def test_a_preemptor_that_loses_another_node_keeps_its_nomination_and_evicts_no_more(after_s):
    world = SharedNodes(1, 1).add(theirs("victim", on="n1", priority=1), theirs("done", on="n2", priority=9))
    world.add(a_pod("own", cpu="1", priority=9), theirs("low")).run(1)
    victim = world.pod("victim")
    mark = Condition(type="DisruptionTarget", status="True", reason="PreemptionByScheduler")
    world.update(replace(victim, status=replace(victim.status, conditions=(mark,))))
    world.end("done").run(after_s).bind(world.pod("low"), "n2")
    assert (world.run(5).evicted(), world.kept()) == (["victim"], ["n1"])
    assert world.end("victim").run(1).node_of("own") == "n1"


def with_slow_volume(*cpus, **options):
    """Our pod `db` of 3 CPUs is about to wait for a volume. The other scheduler is at work."""
    world = SharedNodes(*cpus, **options).add(theirs("earlier", "0", is_tried=False)).they_bind("earlier", "n1")
    with_objects(world.cluster, a_class("slow"), a_claim(class_name="slow"))
    return world


def provide_volume(world, seconds=2):
    node_name = world.cluster.placed(world.pod("db").uid).node_name
    bound = a_claim(class_name="slow", volume="pv", selected_node=node_name, version="99")
    world.put(kinds.PERSISTENT_VOLUME, a_volume(claimed_by=bound, class_name="slow"))
    world.put(kinds.PERSISTENT_VOLUME_CLAIM, bound)
    return world.run(seconds)


WITH_CLAIM = {"volumes": (claim("data"),)}


@pytest.mark.parametrize("minor", ["1.34", "1.37"])
def test_a_pod_keeps_its_resources_while_it_waits_for_its_volume(minor):
    world = with_slow_volume(4, minor=minor).add(a_pod("db", cpu="3", spec=WITH_CLAIM), a_pod("plain")).run(0.1)
    assert not world.add(theirs("web", "3")).run(60).they_may_bind("web", "n1")
    assert (provide_volume(world).node_of("db"), world.kept(), world.writes.count(CreateObject)) == ("n1", [], 1)


def test_a_pod_is_not_bound_if_its_resources_were_taken_while_it_waited_for_its_volume():
    world = with_slow_volume(4).add(a_pod("db", cpu="3", spec=WITH_CLAIM)).run(1)
    world.add(theirs("urgent", "3", priority=9)).they_bind("urgent", "n1")
    assert (BindPod in provide_volume(world).run(20).writes, world.kept()) == (False, [])


def test_the_members_of_a_gang_keep_their_resources_while_one_waits_for_its_volume():
    world = with_slow_volume(3, 3, gates={"GenericWorkload": True})
    world.put(built_in_kinds("v1beta1", composite=False)[0], a_group("g", 2))
    first, second = members_of("g", 2, cpu="3")
    world.add(replace(first, spec=replace(first.spec, **WITH_CLAIM)), second)
    assert world.run(1).kept() == ["n1", "n2"]


def test_a_pod_that_waits_for_its_volume_has_no_placeholder_if_berth_is_alone():
    world = SharedNodes(4)
    with_objects(world.cluster, a_class("slow"), a_claim(class_name="slow"))
    assert provide_volume(world.add(a_pod("db", cpu="3", spec=WITH_CLAIM)).run(5)).writes == [PatchObject, BindPod]


HIGH = {"priority": 9, "spec": {"priority_class_name": "high"}}


def with_high_priority_long_ago(world):
    """A foreign pod of a high priority was seen once. The recent ones, of 3 CPUs, have none."""
    world.set_node(a_node("full", cpu="3"))
    world.add(theirs("long-ago", "0", is_tried=False, **HIGH)).they_bind("long-ago", "full").run(60)
    return world.add(theirs("recent", "3", is_tried=False)).they_bind("recent", "full")


def kept_priority(world):
    return max((placeholder.priority for placeholder in world.placeholders()), default=None)


def test_a_pod_with_a_volume_keeps_the_highest_priority_out_only_for_the_last_moment():
    world = with_high_priority_long_ago(with_slow_volume(4)).add(a_pod("db", cpu="3", spec=WITH_CLAIM))
    assert kept_priority(world.run(3)) == 0
    provide_volume(world, 0.2)
    assert (kept_priority(world), world.node_of("db")) == (9, "")
    assert (world.run(0.5).node_of("db"), world.kept()) == ("n1", [])


def test_the_priority_of_a_pod_that_ran_before_berth_started_counts():
    world = SharedNodes(3).add(theirs("old", "0", on="n1", **HIGH))
    world.set_node(a_node("full", cpu="3"))
    world.add(theirs("recent", "3", is_tried=False)).they_bind("recent", "full")
    assert kept_priority(world.add(a_pod("own", cpu="3")).run(0.2)) == 9


def test_many_workloads_of_one_size_leave_another_size_expected():
    world = with_high_priority_long_ago(SharedNodes(3))
    for number in range(20):
        world.add(theirs(f"tiny-{number}", "0", is_tried=False, priority=-number)).they_bind(f"tiny-{number}", "full")
    assert world.add(a_pod("own", cpu="3")).run(0.2).kept() == ["n1"]


def test_a_preemptor_keeps_the_highest_priority_out_only_for_the_last_moment():
    world = SharedNodes(3).add(theirs("victim", "3", on="n1", priority=-1))
    assert kept_priority(with_high_priority_long_ago(world).add(a_pod("own", cpu="3")).run(2)) == 0
    assert (kept_priority(world.end("victim").run(0.2)), world.node_of("own")) == (9, "")
    assert (world.run(0.5).node_of("own"), world.kept()) == ("n1", [])


def test_a_foreign_class_that_is_rejected_costs_no_namespace_its_placeholders():
    world = with_high_priority_long_ago(SharedNodes(3))
    world.admit = lambda pod: WriteResult.REFUSED if pod.priority else pod
    assert kept_priority(world.add(a_pod("own", cpu="3")).run(0.3)) == 0
    assert (world.run(0.5).node_of("own"), world.reasons("PlaceholderRefused")) == ("n1", [])


@pytest.mark.parametrize("has_successor", [False, True])
def test_a_preemptors_placeholder_stays_for_the_next_leader(has_successor):
    world = SharedNodes(1).add(theirs("victim", on="n1"), theirs("low"), a_pod("own", cpu="1", priority=9)).run(1)
    world.send(Stopping(has_successor))
    assert (world.run(1).kept(), world.scheduler.has_placeholders) == (["n1"] * has_successor, False)
