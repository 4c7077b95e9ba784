"""Volcano's PodGroups with the whole core, in the shapes that Volcano's jobs, KubeRay and Spark give them."""

import re

import pytest
from testkit.builders.config import decoded, features_of, row_of, with_profile
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.recordings import Tape
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import VOLCANO_PROFILE, VolcanoGroups, members
from testkit.live.quotas import quota_profile

from berth.api.json_objects import merge_patch
from berth.core.cluster.reservations.virtual_pods import ReservationKind, virtual_pod_for
from berth.core.config.effective import EffectiveConfig
from berth.testing import builders
from berth.tools.records.hidden_names import HiddenDump

FORM = VolcanoGroups()
WITH_QUEUES = quota_profile("VolcanoGangs", queuesFrom="Volcano")


def settled(*objects, profile=VOLCANO_PROFILE):
    """Two nodes with 4 CPUs each, a second after *objects* were created."""
    simulation = GroupSimulation(**profile)
    then(simulation, a_node("a"), a_node("b"), *objects)
    return simulation


def then(simulation, *objects):
    simulation.put(*objects)
    simulation.run(1)
    return sorted(simulation.bound())


def of_task(task, count, cpu="1", section="annotations"):
    pods = (FORM.join(a_pod(f"{task}-{number}", cpu=cpu), "g") for number in range(count))
    return [merge_patch(pod, {"metadata": {section: {"volcano.sh/task-spec": task}}}) for pod in pods]


def ended(pod):
    return merge_patch(pod, {"status": {"phase": "Succeeded"}})


@pytest.mark.parametrize("annotation", ["scheduling.k8s.io/group-name", "scheduling.volcano.sh/group-name"])
def test_a_gang_starts_whole_and_its_succeeded_members_count(annotation):
    pods = members(VolcanoGroups(annotation), "g", 4, cpu="3")
    simulation = settled(FORM.group("g", 3), *pods[:3])
    assert not simulation.bound()
    assert len(then(simulation, a_node("c"))) == 3
    assert len(then(simulation, *map(ended, pods[:3]))) == 3
    assert [len(group.succeeded) for group in simulation.parts.cluster.groups] == [3]


def test_without_the_plugin_the_annotation_gets_a_warning():
    simulation = GroupSimulation()
    assert then(simulation, a_node("a"), *members(FORM, "g", 1)) == ["g-0"]
    assert [event.note for event in simulation.recorded if event.reason == "PodGroupIgnored"] == [
        (
            "The annotation scheduling.k8s.io/group-name=g has no effect: "
            "the profile lacks the plugin VolcanoGangs (in the chart: podGroups.volcano)"
        )
    ]


@pytest.mark.parametrize("section", ["annotations", "labels"])
def test_spare_workers_do_not_make_up_for_a_server(section):
    group = FORM.group("g", 3, minTaskMember={"server": 1, "worker": 2})
    simulation = settled(group, *of_task("worker", 5, section=section))
    assert simulation.notes["g"].endswith("0 of 1 members of the task server exist")
    assert then(simulation, *of_task("server", 1, cpu="6", section=section)) == []
    assert len(then(simulation, a_node("large", cpu="6"))) == 6


def test_a_gated_server_keeps_its_workers_waiting():
    (server,) = of_task("server", 1)
    gated = merge_patch(server, {"spec": {"schedulingGates": [{"name": "later"}]}})
    simulation = settled(FORM.group("g", 2, minTaskMember={"server": 1}), gated, *of_task("worker", 3))
    assert not simulation.bound()
    assert len(then(simulation, merge_patch(server, {"spec": {"schedulingGates": []}}))) == 4


def test_a_server_preempts_although_its_workers_fit():
    pods = [
        merge_patch(each, {"spec": {"priority": 9}}) for each in (*of_task("worker", 3), *of_task("server", 1, "4"))
    ]
    simulation = settled(a_pod("low-a", cpu="1", nodeName="a"), a_pod("low-b", cpu="1", nodeName="b"))
    then(simulation, FORM.group("g", 2, minTaskMember={"server": 1, "worker": 1}), *pods)
    (victim,) = simulation.evicted
    simulation.delete(a_pod(victim))
    assert len(then(simulation)) == 5


def test_task_minimums_above_the_groups_minimum_are_ignored():
    group = FORM.group("g", 2, minTaskMember={"server": 1, "worker": 2})
    assert len(settled(group, *of_task("worker", 2)).bound()) == 2


def test_the_quota_names_in_the_minimum_of_a_volcano_job_are_no_resources():
    resources = {"cpu": "2", "requests.cpu": "2", "limits.cpu": "99", "count/pods": "2", "pods": "2"}
    assert len(settled(FORM.group("g", 2, minResources=resources), *members(FORM, "g", 2, cpu="1")).bound()) == 2


def test_dropped_fields_are_named_once():
    group = FORM.group("g", 1, topologyAffinity={"podGroupAffinity": {}}, subGroupPolicy=[{"name": "a"}])
    first, second = members(FORM, "g", 2, cpu="5")
    simulation = settled(group, first)
    then(simulation, a_node("large", cpu="16"))
    assert len(then(simulation, second)) == 2
    assert [event.note for event in simulation.recorded if event.reason == "FieldsIgnored"] == [
        "These fields have no effect: spec.topologyAffinity, spec.subGroupPolicy[] without matchLabelKeys"
    ]


def spark(name, cpu, **spec):
    """A group whose driver needs 1 of its CPUs."""
    return FORM.group(name, 1, minResources={"cpu": cpu}, **spec), *members(FORM, name, 1, cpu="1")


def test_a_driver_waits_for_the_resources_of_its_own_and_of_earlier_executors():
    simulation = settled(*spark("first", 5))
    assert then(simulation, *spark("second", 4)) == ["first-0"]
    assert "minResources asks for 4 cpu (3 free after 4 for running groups)" in simulation.notes["second"]
    first = members(FORM, "first", 5, cpu="1")
    assert len(then(simulation, *first[1:])) == 5
    assert "second-0" in then(simulation, *map(ended, first[1:]))


RELEASES = {
    "its PodGroup is deleted": lambda simulation: simulation.delete(spark("first", 5)[0]),
    "its minResources shrink": lambda simulation: simulation.put(spark("first", 4)[0]),
    "its driver leaves it": lambda simulation: simulation.put(FORM.join(spark("first", 5)[1], "other")),
}


@pytest.mark.parametrize("profile", [VOLCANO_PROFILE, WITH_QUEUES], ids=["without quotas", "with quotas"])
@pytest.mark.parametrize("release", RELEASES.values(), ids=RELEASES)
def test_a_driver_starts_at_once_if_an_earlier_group_needs_less_because(release, profile):
    simulation = settled(*spark("first", 5), profile=profile)
    assert then(simulation, *spark("second", 4)) == ["first-0"]
    release(simulation)
    assert then(simulation) == ["first-0", "second-0"]


@pytest.mark.parametrize(("wanted", "note"), [("9", "9 cpu (8 free)"), ("much", "minResources[cpu]: want a quantity")])
def test_a_driver_does_not_start_without_its_resources(wanted, note):
    simulation = settled(*spark("g", wanted))
    assert not simulation.bound()
    assert note in simulation.notes["g"]


@pytest.mark.parametrize(("priority", "starts"), [(0, False), (1, True)], ids=["equal priority", "higher priority"])
def test_a_driver_counts_on_the_resources_of_another_gangs_lost_member_only_if_it_outranks_it(priority, starts):
    simulation = settled()
    cluster = simulation.parts.cluster
    lost_member = cluster.info(builders.a_pod("lost", cpu="3"))
    cluster.nominations.add(virtual_pod_for(lost_member, "a", ReservationKind.LOST_MEMBER), "a")
    group, driver = spark("g", 6)
    assert ("g-0" in then(simulation, group, merge_patch(driver, {"spec": {"priority": priority}}))) == starts


def test_a_driver_waits_for_the_limit_of_a_queue_above_its_own():
    queues = FORM.queue("lab", capability={"cpu": 4}), FORM.queue("team", parent="lab")
    simulation = settled(*queues, *spark("first", 3, queue="team"), profile=WITH_QUEUES)
    assert then(simulation, *spark("second", 3, queue="team")) == ["first-0"]
    assert "3 cpu (1 left in queue lab after 2 for running groups)" in simulation.notes["second"]
    assert then(simulation, FORM.queue("lab", capability={"cpu": 6})) == ["first-0", "second-0"]


@pytest.mark.parametrize(("policy", "starts"), [("PreemptLowerPriority", True), ("Never", False)])
def test_an_urgent_driver_takes_unused_resources_only_if_it_may_preempt(policy, starts):
    queue = FORM.queue("team", capability={"cpu": 4})
    simulation = settled(queue, *spark("first", 4, queue="team"), profile=WITH_QUEUES)
    group, driver = spark("urgent", 3, queue="team")
    urgent = merge_patch(driver, {"spec": {"priority": 5, "preemptionPolicy": policy}})
    assert ("urgent-0" in then(simulation, group, urgent)) == starts


@pytest.mark.parametrize("profile", [VOLCANO_PROFILE, WITH_QUEUES], ids=["without quotas", "with quotas"])
@pytest.mark.parametrize(
    "waiting",
    [spark("next", 8), (FORM.group("next", 2), *members(FORM, "next", 2, cpu="4"))],
    ids=["for a driver", "for a gang"],
)
def test_a_reservation_that_waits_for_a_driver_takes_its_executors_until_it_has_its_min_resources(profile, waiting):
    simulation = settled(FORM.queue("default", deserved={"cpu": 8}), *spark("first", 5), profile=profile)
    then(simulation, *waiting)
    simulation.run(310)
    assert "RoomHeld" in [event.reason for event in simulation.recorded]
    executors = members(FORM, "first", 8, cpu="1")[1:]
    then(simulation, *executors[:4])
    then(simulation, *executors[4:])
    simulation.run(20)
    assert len(simulation.bound()) == len(simulation.bound("first")) == 5


def test_an_executor_that_fits_nowhere_keeps_no_other_member_waiting_despite_a_reservation():
    simulation = settled(*spark("first", 5))
    then(simulation, FORM.group("next", 2), *members(FORM, "next", 2, cpu="4"))
    simulation.run(310)
    assert "RoomHeld" in [event.reason for event in simulation.recorded]
    then(simulation, FORM.join(a_pod("hopeless", cpu="4", nodeSelector={"no": "where"}), "first"))
    assert "small" in then(simulation, FORM.join(a_pod("small", cpu="1"), "first"))


def test_new_executors_do_not_refill_a_reservation_that_waits_only_for_executors():
    later = {"metadata": {"creationTimestamp": "1970-01-01T00:16:42Z"}}
    earlier = {"metadata": {"creationTimestamp": "1970-01-01T00:16:40Z"}}
    driver = merge_patch(*members(FORM, "first", 1, cpu="4"), {**earlier, "spec": {"nodeName": "a"}})
    executors = [merge_patch(pod, later) for pod in members(FORM, "first", 5, cpu="2")[1:]]
    simulation = settled(a_node("b", cpu="6"), FORM.group("first", 1, minResources={"cpu": 10}), driver, *executors[:2])
    then(simulation, FORM.group("next", 2), *members(FORM, "next", 1, cpu="5"), members(FORM, "next", 2, cpu="1")[1])
    simulation.run(70)
    assert "RoomHeld" in [event.reason for event in simulation.recorded]
    assert "first-3" not in then(simulation, executors[2])


def test_a_missing_priority_class_is_named():
    simulation = settled(*spark("g", 1, priorityClassName="urgent"))
    assert simulation.bound().keys() == {"g-0"}
    assert any(event.note.endswith("priorityClassName (no such PriorityClass)") for event in simulation.recorded)


REFUSALS = {
    "is missing": (FORM.queue("other"), "queue team does not exist"),
    "is closed": ({**FORM.queue("team"), "status": {"state": "Closed"}}, "queue team is closed"),
    "is for others": (FORM.queue("team", {"berth.dev/namespaces": "lab"}), "does not allow the namespace default"),
    "is too small": (FORM.queue("team", capability={"cpu": 1}), "0 of 1 cpu in use, 2 more requested"),
}


@pytest.mark.parametrize(("queue", "note"), REFUSALS.values(), ids=REFUSALS)
def test_a_gang_waits_until_its_queue_takes_it(queue, note):
    simulation = settled(queue, FORM.group("g", 2, queue="team"), *members(FORM, "g", 2, cpu="1"), profile=WITH_QUEUES)
    assert not simulation.bound()
    assert note in simulation.notes["g-0"]
    mended = FORM.queue("team", {"berth.dev/namespaces": "lab,default"}, capability={"cpu": 2})
    assert len(then(simulation, {**mended, "status": {"state": "Open"}})) == 2


def test_the_priority_class_of_a_group_orders_it_and_evicts_no_pod():
    urgent = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "urgent"}, "value": 9}
    running = [a_pod(f"on-{node}", cpu="4", nodeName=node) for node in "ab"]
    simulation = settled(*running, FORM.group("early", 1), *members(FORM, "early", 1, cpu="4"))
    then(simulation, FORM.group("late", 1, priorityClassName="urgent"), *members(FORM, "late", 1, cpu="4"))
    then(simulation, urgent)
    assert simulation.evicted == []
    simulation.delete(running[0])
    assert then(simulation) == ["late-0", "on-b"]


def test_members_keep_their_own_priority_as_victims():
    simulation = settled(FORM.group("g", 2), *members(FORM, "g", 2, cpu="4", priority=9))
    assert then(simulation, a_pod("middle", cpu="4", priority=5)) == ["g-0", "g-1"]
    assert simulation.evicted == []


def test_a_driver_within_its_guarantee_reclaims_borrowed_resources():
    queues = FORM.queue("owner", deserved={"cpu": 4}), FORM.queue("guest")
    guests = FORM.group("guest", 1, queue="guest"), *members(FORM, "guest", 8, cpu="1")
    simulation = settled(*queues, *guests, profile=WITH_QUEUES)
    then(simulation, *spark("g", 4, queue="owner"))
    (victim,) = simulation.evicted
    simulation.delete(a_pod(victim))
    assert "g-0" in then(simulation)


def test_recordings_and_dumps_with_hidden_names_keep_groups_and_queues():
    simulation = GroupSimulation(**WITH_QUEUES)
    tape = Tape(simulation.scheduler)
    lab = FORM.queue("secret", {"berth.dev/namespaces": "default"}, parent="root", capability={"cpu": 2})
    queues = lab, FORM.queue("secret-team", parent="secret"), FORM.queue("default", capability={"cpu": 0})
    tasks = FORM.group("g", 1, minTaskMember={"secret": 1}, queue="secret-team"), *of_task("secret", 4)
    then(simulation, a_node("a"), *queues, *tasks, *spark("secret-plain", 1))
    assert len(then(simulation, ended(tasks[1]))) == 3
    tape.cut()
    tape.check()
    hidden = HiddenDump(tape.data()[-1].splitlines(keepends=True))
    assert b"secret" not in re.sub(rb"uid-of-[^\"]*", b"", hidden.data)  # real uids are random
    row = row_of("1.37")
    config = decoded(with_profile(**WITH_QUEUES))
    assert len(hidden.check(lambda header: EffectiveConfig(row, features_of(row, header.gates), config, ()))) == 2


def test_weights_divide_the_cluster_on_each_level_of_the_tree():
    leaves = {"heavy": {"parent": "lab", "weight": 3}, "light": {"parent": "lab"}, "other": {}}
    simulation = GroupSimulation(**WITH_QUEUES)
    simulation.put(FORM.queue("lab", weight=2), *(FORM.queue(name, **spec) for name, spec in leaves.items()))
    for name in leaves:
        notes = {"metadata": {"annotations": {"scheduling.volcano.sh/queue-name": name}}}
        simulation.put(*(merge_patch(a_pod(f"{name}-{number}", cpu="1"), notes) for number in range(12)))
    then(simulation, a_node("a", cpu="12"))
    assert [len(simulation.bound(name)) for name in leaves] == [6, 2, 4]


@pytest.mark.parametrize(("limit", "reason"), [(4, "WaitingForQuota"), (20, "Unschedulable")])
def test_a_node_is_requested_only_for_a_driver_whose_resources_are_within_the_limit(limit, reason):
    queue = FORM.queue("team", capability={"cpu": limit})
    simulation = settled(queue, *spark("g", 9, queue="team"), profile=WITH_QUEUES)
    simulation.run(10)
    assert simulation.listed("pods")["g-0"]["status"]["conditions"][0]["reason"] == reason
    assert simulation.queue.groups.entry_of(simulation.queue.get("default/g-0").pod).attempts == 1
    assert then(simulation, a_node("c"), FORM.queue("team", capability={"cpu": 9})) == ["g-0"]


def test_the_min_resources_of_a_driver_on_a_deleted_node_count_until_the_driver_is_deleted():
    def spark_job(name, **spec):
        return FORM.group(name, 1, minResources={"cpu": "6"}), FORM.join(a_pod(name, cpu="1", **spec), name)

    lost = spark_job("lost", nodeSelector={"kubernetes.io/hostname": "c"})
    simulation = settled(a_node("c"), *lost)
    simulation.delete(a_node("c"))
    assert then(simulation, *spark_job("next")) == ["lost"]
    assert "6 cpu (3 free after 5 for running groups)" in simulation.described("next")
    simulation.delete(lost[1])
    assert simulation.settle(15).bound().keys() == {"next"}
