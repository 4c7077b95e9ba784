"""Pods whose owner asks for a gang, with the whole core."""

from datetime import UTC, datetime

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import VOLCANO_PROFILE, VolcanoGroups
from testkit.live.quotas import quota_profile

from berth.api.json_objects import merge_patch, rfc3339

FORM = VolcanoGroups()
PROFILES = {"gangs": VOLCANO_PROFILE, "queues": quota_profile("VolcanoGangs", queuesFrom="Volcano")}
OWNERS = [("apps/v1", "ReplicaSet"), ("apps/v1", "StatefulSet"), ("apps/v1", "DaemonSet"), ("batch/v1", "Job")]


def an_owner(minimum, api_version="apps/v1", kind="ReplicaSet", uid="w"):
    annotations = {} if minimum is None else {"scheduling.volcano.sh/group-min-member": minimum}
    metadata = {"name": "w", "namespace": "default", "uid": uid, "annotations": annotations}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata}


def started(owner, profile=VOLCANO_PROFILE, known=None, **config):
    """Four pods of an owner, and a node for two of them. The scheduler sees the objects *known*, or else the owner."""
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": "w", "uid": "w", "controller": True}
    simulation = GroupSimulation(schedulerName="volcano", **profile)
    if config:
        simulation.reload(profiles=[{"schedulerName": "volcano", **profile}], **config)
    now = rfc3339(datetime.fromtimestamp(simulation.now_s, UTC))
    owned = {"metadata": {"ownerReferences": [reference], "creationTimestamp": now}}
    pods = [merge_patch(a_pod(f"w-{number}", cpu="2", schedulerName="volcano"), owned) for number in range(4)]
    simulation.put(a_node("a"), FORM.queue("default"), *([owner] if known is None else known), *pods)
    simulation.run(1)
    return simulation, pods


@pytest.mark.parametrize("profile", PROFILES.values(), ids=PROFILES)
@pytest.mark.parametrize(("api_version", "kind"), OWNERS)
def test_pods_wait_for_their_group_and_then_start_together(api_version, kind, profile):
    simulation, pods = started(an_owner("4", api_version, kind), profile)
    assert not simulation.bound()
    assert f"because its {kind} has scheduling.volcano.sh/group-min-member: 4" in simulation.notes["w-0"]
    simulation.put(FORM.group("g", 4))
    for pod in pods:
        simulation.put(FORM.join(pod, "g"))
        simulation.run(1)
    assert not simulation.bound()
    simulation.put(a_node("b"))
    simulation.run(3)
    assert len(simulation.bound()) == 4


def test_the_name_of_the_group_is_enough_to_wake_the_pods():
    simulation, pods = started(an_owner("2"))
    simulation.put(FORM.group("g", 2), *(FORM.join(pod, "g") for pod in pods))
    simulation.run(1)
    assert len(simulation.bound()) == 2


@pytest.mark.parametrize("minimum", [None, "", "0", "1", "-4", "four", " 4", "4.0", "2147483648", "9" * 5000])
def test_pods_start_at_once_if_the_controller_would_make_no_gang(minimum):
    simulation, _ = started(an_owner(minimum))
    assert len(simulation.bound()) == 2


@pytest.mark.parametrize("known", [[], [an_owner(None, uid="old")]], ids=["no owner", "an earlier owner of that name"])
def test_pods_that_are_seen_before_their_owner_wait_too(known):
    simulation, _ = started(an_owner("4"), known=known)
    simulation.delete(*known)
    simulation.put(an_owner("4"))
    simulation.run(30)
    assert not simulation.bound()
    assert "waiting for Volcano's controller manager" in simulation.notes["w-0"]


def test_pods_whose_owner_never_comes_start_after_some_seconds():
    simulation, _ = started(an_owner("4"), known=[])
    assert not simulation.bound()
    simulation.run(10)
    assert len(simulation.bound()) == 2


# -- with berth operator ------------------------------------------------------------------------------------------

GROUP = FORM.group("podgroup-w", 4)


def a_job(minimum="4", **spec):
    return an_owner(minimum, "batch/v1", "Job") | {"spec": {"parallelism": 4, **spec}}


@pytest.mark.parametrize("owner", [a_job(), an_owner("4", kind="StatefulSet")], ids=["Job", "StatefulSet"])
def test_pods_join_the_group_of_their_owner_without_a_patch(owner):
    simulation, _ = started(owner, groupsForOwners=True)
    simulation.run(60)
    assert "waiting for berth operator to create a PodGroup" in simulation.notes["w-0"]
    simulation.put(GROUP)
    simulation.run(1)
    assert not simulation.bound()
    simulation.put(a_node("b"))
    simulation.run(3)
    assert len(simulation.bound()) == 4
    simulation.cluster.validate()


def test_the_queue_of_the_owners_group_counts():
    simulation, _ = started(a_job("2"), PROFILES["queues"], groupsForOwners=True)
    small = merge_patch(FORM.queue("small"), {"spec": {"capability": {"cpu": "3"}}})
    simulation.put(small, merge_patch(FORM.group("podgroup-w", 2), {"spec": {"queue": "small"}}))
    simulation.run(3)
    assert not simulation.bound()
    assert "small" in simulation.notes["w-0"]


def test_a_pods_own_annotation_wins():
    simulation, pods = started(a_job(), groupsForOwners=True)
    simulation.put(GROUP, FORM.group("own", 1), FORM.join(pods[0], "own"))
    simulation.run(3)
    assert set(simulation.bound()) == {"w-0"}


@pytest.mark.parametrize("is_group_first", [False, True])
def test_a_replacement_joins_the_pods_that_another_scheduler_has_bound(is_group_first):
    simulation, pods = started(a_job(), groupsForOwners=True)
    simulation.delete(*pods[1:])
    spec = {"nodeName": "b", "schedulerName": "default-scheduler"}
    older = [
        merge_patch(pod, {"metadata": {"name": f"old-{index}"}, "spec": spec}) for index, pod in enumerate(pods[1:])
    ]
    simulation.put(a_node("b"), *([GROUP, *older] if is_group_first else [*older, GROUP]))
    simulation.run(3)
    assert "w-0" in simulation.bound()


def test_volcanos_patches_change_no_membership():
    simulation, pods = started(a_job(), groupsForOwners=True)
    simulation.put(GROUP, a_node("b"), *(FORM.join(pod, "podgroup-w") for pod in pods[:2]))
    simulation.run(3)
    assert len(simulation.bound()) == 4


def test_bound_and_succeeded_pods_count_if_the_group_is_seen_after_them():
    simulation, pods = started(a_job(), groupsForOwners=True)
    simulation.put(a_node("b"))
    for pod, node in zip(pods[:2], "ab", strict=True):
        simulation.put(merge_patch(pod, {"spec": {"nodeName": node}}))
    simulation.put(merge_patch(pods[2], {"spec": {"nodeName": "a"}, "status": {"phase": "Succeeded"}}))
    simulation.put(GROUP)
    simulation.run(3)
    group = simulation.cluster.groups.get("volcano:default/podgroup-w")
    assert (group.bound, len(group.succeeded)) == (3, 1)


def test_pods_start_alone_once_their_job_asks_for_no_gang_and_the_group_is_deleted():
    simulation, _ = started(a_job(), groupsForOwners=True)
    simulation.put(GROUP, a_job("1"))
    simulation.delete(GROUP)
    simulation.run(3)
    assert len(simulation.bound()) == 2


def test_the_pods_of_a_deleted_job_do_not_start_while_they_wait_for_the_garbage_collector():
    simulation, pods = started(a_job(), groupsForOwners=True)
    simulation.put(GROUP)
    simulation.run(30)
    simulation.delete(a_job(), GROUP)
    simulation.run(30)
    assert not simulation.bound()
    simulation.delete(*pods)
    simulation.run(1)
    assert list(simulation.cluster.groups) == []


def test_a_new_pod_starts_alone_if_the_group_was_deleted_while_it_had_only_succeeded_members():
    simulation, pods = started(a_job("2"), groupsForOwners=True)
    simulation.delete(*pods[1:])
    simulation.put(GROUP, merge_patch(pods[0], {"spec": {"nodeName": "a"}, "status": {"phase": "Succeeded"}}))
    simulation.run(1)
    simulation.put(a_job("1"))
    simulation.delete(GROUP)
    simulation.put(pods[1])
    simulation.run(1)
    assert simulation.bound("w-1")


@pytest.mark.parametrize(("is_on", "num_bound"), [(False, 2), (True, 0)])
def test_only_the_setting_lets_a_group_take_the_pods_of_its_owner(is_on, num_bound):
    simulation, _ = started(a_job(None), known=[a_job(None), GROUP], groupsForOwners=is_on)
    assert len(simulation.bound()) == num_bound


def test_a_reload_turns_the_setting_off():
    simulation, _ = started(a_job(None), known=[a_job(None), GROUP], groupsForOwners=True)
    simulation.reload(profiles=[{"schedulerName": "volcano", **VOLCANO_PROFILE}], groupsForOwners=False)
    simulation.run(3)
    assert len(simulation.bound()) == 2


def test_a_pod_stops_naming_the_operator_once_its_group_exists():
    simulation, _ = started(a_job("5"), groupsForOwners=True)
    simulation.put(FORM.group("podgroup-w", 5))
    simulation.run(2)
    (condition,) = simulation.listed("pods")["w-0"]["status"]["conditions"]
    assert "no more will come: its Job runs at most 4 at once" in condition["message"]


REFUSALS = {
    "no number": (a_job("four"), "of its Job must be a number of pods, got 'four'"),
    "a Deployment": (an_owner("4"), "its Deployment has scheduling.volcano.sh/group-min-member, but Berth makes gangs"),
}


@pytest.mark.parametrize(("owner", "text"), REFUSALS.values(), ids=REFUSALS)
def test_pods_are_told_why_they_get_no_group(owner, text):
    simulation, _ = started(owner, groupsForOwners=True)
    assert not simulation.bound()
    assert text in simulation.notes["w-0"]
