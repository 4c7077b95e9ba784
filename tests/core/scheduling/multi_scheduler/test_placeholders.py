import pytest
from msgspec.structs import replace
from testkit.builders.config import a_document, decoded
from testkit.builders.groups import a_group, members_of
from testkit.drivers.shared_nodes import SharedNodes, theirs

from berth.api.pod import PodSchedulingGate
from berth.core.cluster.jobs.group_kinds import built_in_kinds
from berth.core.cluster.stores.kinds import POD
from berth.core.framework.preemption.eligibility import FUTILE
from berth.core.messages.core_events import Answered, Stopping, WriteResult
from berth.core.messages.instructions import BindPod, CreateObject, DeleteObject, DeletePod, PatchObject
from berth.core.messages.metrics_observer import Observer
from berth.testing.builders import a_container, a_pod, a_port

VICTIMS = ["v0", "v1", "v2", "v3"]


def refuse(_pod):
    return WriteResult.REFUSED


def preempting(admit=None, *, pod=None, **options):
    world = SharedNodes(4, **options).add(*(theirs(name, on="n1") for name in VICTIMS))
    world.admit = admit or world.admit
    return world.add(pod or a_pod("large", cpu="4", priority=9)).run(0.2)


@pytest.mark.parametrize("is_async", [True, False])
def test_resources_are_protected_from_before_the_first_eviction_until_the_binding(is_async):
    world = preempting(gates={"SchedulerAsyncPreemption": is_async})
    assert world.writes == [CreateObject, PatchObject, *[DeletePod] * 4]
    world.add(*(theirs(f"{name}r") for name in VICTIMS))
    for name in VICTIMS:
        assert not world.run(20).they_may_bind("v0r", "n1")
        world.end(name)
    assert (world.run().node_of("large"), world.kept(), len(world.evicted())) == ("n1", [], 4)
    assert world.writes[-2:] == [BindPod, DeleteObject]


def test_a_placeholder_keeps_only_the_requests_of_its_pod_and_only_against_its_priority():
    world = SharedNodes(64).add(theirs("victim", "1m", on="n1", ports=[a_port(80)]))
    world.add(a_pod("tiny", cpu="1m", priority=1, ports=[a_port(80)])).run(1)
    world.add(theirs("beside", "60"), theirs("urgent", "63999m", priority=2), theirs("equal", "63999m", priority=1))
    assert [name for name in ("beside", "urgent", "equal") if world.they_may_bind(name, "n1")] == ["beside", "urgent"]


def test_people_see_a_placeholder_in_an_event_and_in_the_gauge():
    world = preempting()
    (placeholder,) = world.placeholders()
    assert world.reasons("Placeholder") == ["PlaceholderCreated"]
    assert any(f"{placeholder.key} reserves resources on n1 against other" in note for note in world.notes)
    assert world.scheduler.counts().placeholders == {"preempting": 1, "contested": 0, "passed_over": 0, "binding": 0}


def test_the_cache_and_the_audit_do_not_count_a_placeholder():
    world = preempting()
    assert (
        [each.key for each in world.cluster.nominations.pods()] == list(world.cluster.unscheduled) == ["default/large"]
    )
    store = {(each.metadata.namespace, each.metadata.name): each for each in world.listed.values()}
    assert not any(world.scheduler.differences(POD, store))


def test_a_pod_of_a_tenant_with_the_gate_is_left_alone_and_is_scheduled_once_it_has_lost_the_gate():
    world = SharedNodes(1).add(a_pod("own", gates=["berth.dev/placeholder"])).run(5)
    assert world.writes == []
    world.update(a_pod("own"))
    assert world.run().node_of("own") == "n1"


ALONE = {
    "Berth is alone": (theirs("stray", is_tried=False), {}),
    "the other scheduler ignores gated pods": (theirs("job", "9", spec={"scheduler_name": "volcano"}), {}),
    "they are turned off": (theirs("rival", "9"), {"namespace": ""}),
}


@pytest.mark.parametrize(("foreign", "options"), ALONE.values(), ids=ALONE)
def test_there_is_no_placeholder_if(foreign, options):
    world = SharedNodes(1, **options).add(a_pod("victim", cpu="1", on="n1"), foreign)
    world.add(a_pod("large", cpu="1", priority=9)).run(5).end("victim").run()
    assert world.writes == [DeletePod, BindPod]


def test_a_preemptor_gets_its_placeholder_when_another_scheduler_shows_up_later():
    world = SharedNodes(1).add(a_pod("victim", cpu="1", on="n1"), a_pod("large", cpu="1", priority=9)).run(5)
    assert world.add(theirs("rival")).run(0.3).kept() == ["n1"]


def renamed(world):
    world.reconfigure(decoded(a_document(profiles=[{"schedulerName": "renamed"}])))


ENDS = {
    "the pod is deleted": lambda world: world.end("large"),
    "the pod finds other room": lambda world: world.set_node(SharedNodes(1, 4).nodes["n2"]),
    "the node is deleted": lambda world: world.remove_node("n1"),
    "the victims never go": lambda world: world.run(95),
    "the profile is renamed": renamed,
    "the process stops": lambda world: world.send(Stopping()),
}


@pytest.mark.parametrize("end", ENDS.values(), ids=ENDS)
def test_a_placeholder_goes_if(end):
    world = preempting()
    assert (world.kept(), world.scheduler.has_placeholders) == (["n1"], True)
    end(world)
    assert (world.run(1.5).kept(), world.scheduler.has_placeholders) == ([], False)


def test_a_standby_writes_nothing_and_a_new_leader_removes_a_placeholder_without_a_reason():
    world = SharedNodes(4).add(*preempting().placeholders())
    assert (world.writes, world.scheduler.has_placeholders) == ([], False)
    assert world.run(0.3).kept() == []


def test_a_new_leader_keeps_the_placeholder_of_a_nominated_pod():
    world = SharedNodes(4).add(*preempting().listed.values())
    assert (world.run(50).kept(), set(world.writes)) == (["n1"], {PatchObject})
    assert (world.end(*VICTIMS).run().node_of("large"), world.kept()) == ("n1", [])


def test_a_new_leader_keeps_again_what_the_old_one_released_when_it_stopped():
    pods = [each for each in preempting().listed.values() if each.metadata.namespace == "default"]
    assert SharedNodes(4).add(*pods).run(0.2).kept() == ["n1"]


def test_the_placeholder_of_another_berth_is_left_alone():
    world = SharedNodes(4, namespace="elsewhere").add(*preempting().placeholders()).run(5)
    assert world.writes == []


def test_the_status_is_written_again_within_fifteen_seconds_for_a_scheduler_that_has_restarted():
    world = preempting()
    for _ in range(3):
        world.requests.clear()
        assert world.run(11).writes == [PatchObject]


DAMAGES = {
    "deleted": lambda world, pod: world.delete(pod),
    "displaced": lambda world, pod: world.update(replace(pod, status=replace(pod.status, nominated_node_name=""))),
    "ungated": lambda world, pod: world.update(replace(pod, spec=replace(pod.spec, scheduling_gates=()))),
}


@pytest.mark.parametrize("damage", DAMAGES.values(), ids=DAMAGES)
def test_a_placeholder_is_restored_after_it_was(damage):
    world = preempting()
    damage(world, world.placeholders()[0])
    (placeholder,) = world.run(1.5).placeholders()
    assert (world.kept(), placeholder.spec.scheduling_gates) == (
        ["n1"],
        (PodSchedulingGate(name="berth.dev/placeholder"),),
    )


@pytest.mark.parametrize("is_refused", [True, False], ids=["a refusal", "a finalizer"])
def test_a_placeholder_that_cannot_be_deleted_loses_its_nomination_over(is_refused):
    world = preempting()
    apply = world.apply

    def without_deleting(write):
        if not isinstance(write.request, DeleteObject):
            return apply(write)
        if not is_refused:
            world.terminate(world.placeholders()[0])
        return Answered(write.id, WriteResult.REFUSED if is_refused else WriteResult.OK)

    world.apply = without_deleting
    assert (world.end("large").run(5).kept(), world.writes.count(DeleteObject)) == ([""], 1)


@pytest.mark.parametrize("result", [WriteResult.FAILED, WriteResult.CONFLICT])
def test_a_failed_creation_is_repeated_before_any_eviction(result):
    world = preempting(lambda _pod: result)
    assert world.evicted() == []
    world.admit = lambda pod: pod
    assert (world.run(1.5).kept(), len(world.evicted())) == (["n1"], 4)


def with_spec(**changes):
    return lambda pod: replace(pod, spec=replace(pod.spec, **changes))


REFUSALS = {
    "it is refused": refuse,
    "its namespace is missing": lambda _pod: WriteResult.GONE,
    "it gets a sidecar": lambda pod: with_spec(containers=(*pod.spec.containers, a_container(cpu="1")))(pod),
    "it gets Berth's scheduler name": with_spec(scheduler_name="default-scheduler"),
    "it gets another priority": with_spec(priority=1000),
}


@pytest.mark.parametrize("admit", REFUSALS.values(), ids=REFUSALS)
def test_berth_goes_on_without_a_placeholder_and_tries_again_after_a_minute_if(admit):
    world = preempting(admit, pod=a_pod("large", cpu="4", priority=9))
    assert len(world.evicted()) == 4
    assert (world.run(55).kept(), world.writes.count(CreateObject)) == ([], 1)
    assert world.reasons("Placeholder") == ["PlaceholderRefused"]
    world.admit = lambda pod: pod
    assert world.run(10).kept() == ["n1"]


def test_a_placeholder_whose_host_ports_are_rejected_keeps_the_requests():
    pod = a_pod("large", cpu="4", priority=9, ports=[a_port(80)])
    assert preempting(pod=pod).placeholders()[0].spec.containers[0].ports[0].host_port == 80
    world = preempting(lambda it: WriteResult.REFUSED if it.spec.containers[0].ports else it, pod=pod)
    assert (world.kept(), world.reasons("Placeholder")) == (["n1"], ["PlaceholderCreated"])


def test_a_rejection_that_one_tenant_causes_costs_no_other_tenant_its_placeholder():
    world = SharedNodes(1, 1).add(theirs("v1", on="n1"), theirs("v2", on="n2"))
    world.admit = lambda pod: WriteResult.REFUSED if pod.priority == 99 else pod
    world.add(a_pod("odd", cpu="1", priority=99, namespace="tenant"), a_pod("large", cpu="1", priority=9)).run(1)
    assert world.kept() == [world.pod("large").status.nominated_node_name]


def refill(world, **fields):
    """The other scheduler puts a replacement in the place of each victim."""
    for name in [each for each in world.evicted() if f"default/{each}" in world.listed]:
        node_name = world.node_of(name)
        world.add(theirs(f"{name}r", **fields)).end(name).run().they_bind(f"{name}r", node_name).run()
    world.run(15)


def test_without_placeholders_a_pod_stops_evicting_after_two_futile_rounds_and_says_why(caplog):
    world = preempting(refuse)
    for _ in range(5):
        refill(world)
    assert len(world.evicted()) == 4 + 3, "the second round began before the last slot was refilled"
    assert world.notes[-1].endswith(FUTILE)
    assert world.pod("large").status.nominated_node_name == ""
    assert caplog.text.count("was refused; see berth doctor") == 1
    world.now_s += 1800
    assert len(world.run(2).evicted()) == 4 + 3 + 4, "one more round after half an hour"


def test_a_pod_stops_evicting_for_a_host_port_that_its_placeholder_does_not_keep():
    world = SharedNodes(8).add(theirs("v", on="n1", ports=[a_port(80)]))
    world.admit = lambda it: WriteResult.REFUSED if it.spec.containers[0].ports else it
    world.add(a_pod("own", cpu="1", priority=9, ports=[a_port(80)])).run(1)
    for _ in range(5):
        refill(world, ports=[a_port(80)])
    assert len(world.evicted()) == 2
    assert world.notes[-1].endswith(FUTILE)


def test_a_pod_says_that_it_evicts_without_a_placeholder_if_the_server_does_not_answer():
    world = preempting(lambda _pod: WriteResult.FAILED).run(6)
    assert (len(world.evicted()), world.reasons("Placeholder")) == (4, ["PlaceholderRefused"])


def with_gang(admit):
    world = SharedNodes(1, 1, 1, gates={"GenericWorkload": True})
    world.admit = admit
    world.add(*(theirs(f"v{i}", on=f"n{i}") for i in (1, 2, 3)))
    world.put(built_in_kinds("v1beta1", composite=False)[0], a_group("g", 3, priority=9))
    return world.add(*members_of("g", 3, cpu="1", priority=9)).run(1)


def test_the_resources_of_all_members_of_a_gang_are_protected_before_its_evictions():
    world = with_gang(lambda pod: pod)
    assert world.writes[: world.writes.index(DeletePod)].count(CreateObject) == 3
    assert world.kept() == ["n1", "n2", "n3"]
    world.add(theirs("replacement")).end("v1", "v2", "v3").run()
    assert ({world.node_of(f"g-{i}") for i in range(3)}, world.kept()) == ({"n1", "n2", "n3"}, [])


def test_without_placeholders_a_gang_stops_evicting_after_two_futile_rounds():
    world = with_gang(refuse)
    assert world.writes.count(CreateObject) == 1
    for _ in range(5):
        refill(world)
    assert len(world.evicted()) == 6
    assert any(FUTILE in note for note in world.notes)


def as_second_scheduler(*foreign, admit=None):
    """Berth's pod evicts one of Berth's. No foreign pod has been bound since the start."""
    world = SharedNodes(1, config=decoded(a_document(profiles=[{"schedulerName": "berth"}])))
    world.admit = admit or world.admit
    ours = {"cpu": "1", "spec": {"scheduler_name": "berth"}}
    return world.add(a_pod("victim", on="n1", **ours), *foreign, a_pod("large", priority=9, **ours)).run(1)


@pytest.mark.parametrize("foreign", [(), (theirs("orphan", "9"),)], ids=["a quiet cluster", "a removed scheduler"])
def test_the_default_scheduler_needs_no_sign_of_life(foreign):
    assert [each.spec.scheduler_name for each in as_second_scheduler(*foreign).placeholders()] == ["default-scheduler"]


def test_a_placeholder_may_be_sent_to_another_profile_of_the_other_scheduler():
    world = as_second_scheduler(admit=with_spec(scheduler_name="packing"))
    assert (world.kept(), world.reasons("Placeholder")) == (["n1"], ["PlaceholderCreated"])


class Refusals(Observer):
    placeholders = 0
    pods = 0

    def placeholder_refused(self):
        self.placeholders += 1

    def pod_refused_by_kubelet(self):
        self.pods += 1


def test_each_rejected_placeholder_is_counted():
    assert preempting(refuse, observer=Refusals()).run(65).parts.observer.placeholders == 2


UNADMITTED = {"on": "n1", "status": {"phase": "Pending"}}
LAST_VERSIONS = {
    "was never admitted": (a_pod(**UNADMITTED), 1),
    "had started": (a_pod(on="n1", status={"phase": "Pending", "start_time": "2026-01-01T00:00:00Z"}), 0),
    "was deleted": (a_pod(**UNADMITTED, metadata={"deletion_timestamp": "2026-01-01T00:00:00Z"}), 0),
    "is another scheduler's": (a_pod(**UNADMITTED, spec={"scheduler_name": "other"}), 0),
    "has lost its node": (a_pod(on="gone", status={"phase": "Pending"}), 0),
}


@pytest.mark.parametrize(("pod", "count"), LAST_VERSIONS.values(), ids=LAST_VERSIONS)
def test_the_count_of_pods_that_a_kubelet_has_rejected_after_the_end_of_a_pod_that(pod, count):
    assert SharedNodes(1, observer=Refusals()).add(pod).delete(pod).parts.observer.pods == count
