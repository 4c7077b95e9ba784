"""Quota is reserved for a gang or pod while smaller jobs keep its queue at the limit."""

from itertools import count

import pytest
from testkit.drivers.core_driver import name_in
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.recordings import Tape
from testkit.live.manifests import a_node, a_pod, keep_apart_from
from testkit.live.pod_groups import BuiltInGroups, members
from testkit.live.quotas import a_quota, in_namespace, quota_profile

from berth.api.json_objects import merge_patch

FORM = BuiltInGroups()
START = "1970-01-01T00:16:40Z"  # of the simulation
HELD = "quota is reserved for the waiting PodGroup default/large"


def team(limit, cpus, **held_room):
    cluster = GroupSimulation("1.37", config={"heldRoom": {"forGangsAfter": "5s", **held_room}}, **quota_profile())
    cluster.put(*(a_node(f"n{i}", cpu="4") for i in range(cpus // 4)))
    cluster.put(a_quota("default", None, {"cpu": limit}), a_quota("other", None, {"cpu": limit}))
    return cluster


def gang(name, size, **fields):
    return [FORM.group(name, size), *members(FORM, name, size, cpu="1", **fields)]


def one_pod(name):
    return [a_pod(name, cpu="1")]


def running(name, owner="Job", **spec):
    meta = {"ownerReferences": [{"kind": owner, "name": name, "uid": name, "controller": True}]}
    return merge_patch(a_pod(name, cpu="1", nodeName="n0", **spec), {"metadata": meta, "status": {"startTime": START}})


def stream(cluster, large, size, namespaces=("default",), make=one_pod):
    """Keep small jobs waiting, and end one each second. The *large* one comes once they run. Returns its wait."""
    numbers = count()
    jobs = {}
    for second in range(-2, 4 * size + 10):
        for namespace in namespaces:
            while sum(name.startswith(namespace) and not cluster.bound(name) for name in jobs) < (2 if jobs else size):
                name = f"{namespace}{next(numbers):03}"
                jobs[name] = [in_namespace(namespace, each) for each in make(name)]
                cluster.put(*jobs[name])
                cluster.run()
        if second == 0:
            cluster.put(*large)
        cluster.run(1)
        if cluster.bound("large"):
            return second
        if second >= 0 and (name := next((it for it in jobs if cluster.bound(it)), None)):
            cluster.delete(*jobs.pop(name))
    return None


def gathering(*pods, **held_room):
    """The gang `large` needs the whole limit of 4 CPUs, and has waited long enough. Nodes are plenty."""
    cluster = team(4, 8, **held_room)
    cluster.put(*pods, *gang("large", 4))
    cluster.run(7)
    return cluster


def starts(cluster, name="small", **spec):
    cluster.put(a_pod(name, cpu="1", **spec))
    cluster.run(1)
    return bool(cluster.bound(name))


def condition(cluster, pod):
    return cluster.listed("pods")[pod]["status"]["conditions"][0]


def notes(cluster, reason):
    """Return the notes of all events with a reason. Of the events about holds, only those of the group count."""
    is_for_group = reason.startswith("Room")
    return [it.note for it in cluster.recorded if it.reason == reason and (not is_for_group or name_in(it) == "large")]


@pytest.mark.parametrize("namespaces", [("default",), ("default", "other")], ids=["own team", "both teams"])
def test_a_gang_of_the_size_of_limit_and_cluster_starts_among_small_jobs(namespaces):
    cluster = team(16, 16)
    assert stream(cluster, gang("large", 16), 16, namespaces) >= 5
    assert (len(cluster.bound("large")), cluster.evicted, cluster.audit()) == (16, [], [])


def test_it_starts_among_small_gangs_and_the_recording_replays():
    cluster = team(4, 8)
    tape = Tape(cluster.scheduler)
    assert 5 <= stream(cluster, gang("large", 4), 4, make=lambda name: gang(name, 1)) <= 11
    assert any(HELD in note for note in notes(cluster, "FailedScheduling"))
    tape.cut()
    tape.check()


@pytest.mark.parametrize(("after", "starves"), [("5s", False), ("0s", True)])
def test_a_large_pod_has_its_own_wait(after, starves):
    assert (stream(team(4, 8, forPodsAfter=after), [a_pod("large", cpu="4")], 4) is None) == starves


def test_pods_are_told_for_whom_they_wait_and_start_when_it_is_deleted():
    cluster = team(4, 8)
    cluster.put(running("job"), *gang("large", 4))
    cluster.run(1)
    cluster.put(a_pod("early", cpu="3"), a_pod("waiting", cpu="1"))
    cluster.run(6)
    cluster.delete(a_pod("early"))
    assert not starts(cluster)
    for name in ("waiting", "small"):
        assert condition(cluster, name)["reason"] == "WaitingForQuota"
        assert HELD in condition(cluster, name)["message"]
    assert condition(cluster, "small")["message"].endswith(
        "5 of 4 cpu in use, 1 more requested (the usage includes 4 reserved)"
    )
    cluster.delete(*gang("large", 4))
    cluster.run(1)
    assert sorted(cluster.bound()) == ["job", "small", "waiting"]


@pytest.mark.parametrize(
    ("spec", "may_start"),
    [({"priority": 1}, True), ({"activeDeadlineSeconds": 60}, True), ({"activeDeadlineSeconds": 600}, False)],
)
def test_higher_priority_pods_and_those_that_end_in_time_bypass(spec, may_start):
    assert starts(gathering(running("job", activeDeadlineSeconds=600)), **spec) == may_start


def test_a_pod_that_ends_in_time_does_not_wait_behind_an_equal_one_that_does_not():
    cluster = team(4, 8)
    cluster.put(*(running(f"job-{i}", activeDeadlineSeconds=600) for i in range(4)), *gang("large", 4))
    cluster.run(7)
    assert not starts(cluster, "long", activeDeadlineSeconds=5000)
    assert not starts(cluster, "short", activeDeadlineSeconds=60)
    cluster.delete(running("job-0"))
    cluster.run(1)
    assert (bool(cluster.bound("short")), bool(cluster.bound("long"))) == (True, False)


def test_a_gang_whose_group_is_deleted_loses_its_reservation():
    cluster = gathering(running("job"))
    assert not starts(cluster)
    cluster.delete(FORM.group("large", 4))
    cluster.run(31)
    assert cluster.bound("small")


def test_no_quota_is_reserved_if_a_lasting_pod_is_in_the_way():
    assert starts(gathering(running("web", owner="ReplicaSet")))


def test_a_pod_that_never_ends_blocks_the_quota_once():
    cluster = gathering(running("job"), giveUpAfter="20s")
    assert not starts(cluster)
    cluster.run(20)
    assert cluster.bound("small")
    cluster.run(70)
    assert (len(notes(cluster, "RoomHeld")), len(notes(cluster, "RoomGivenUp"))) == (1, 1)
    assert notes(cluster, "RoomGivenUp")[0].startswith("Quota is no longer reserved for it")
    assert notes(cluster, "RoomGivenUp")[0].endswith("did not end: default/job")


@pytest.mark.parametrize(
    "fields",
    [
        {"nodeSelector": {"no": "such"}},
        {"memory": "1Pi"},
        {"affinity": keep_apart_from("large", "kubernetes.io/hostname")},
    ],
    ids=",".join,
)
def test_no_quota_is_reserved_for_a_gang_that_would_not_fit_on_emptied_nodes(fields):
    cluster = team(4, 8)
    cluster.put(running("job"), *gang("large", 4, labels={"app": "large"}, **fields))
    cluster.run(7)
    assert starts(cluster)
    assert notes(cluster, "RoomHeld") == []


def test_a_gang_that_has_its_quota_but_gets_no_nodes_gives_the_quota_up():
    cluster = team(4, 4, giveUpAfter="20s")
    cluster.put(running("job"), in_namespace("other", running("lasting", "ReplicaSet")), *gang("large", 4))
    cluster.run(7)
    cluster.delete(running("job"))
    assert not starts(cluster)
    cluster.run(45)
    assert cluster.bound("small")
    assert notes(cluster, "RoomGivenUp") == ["Quota is no longer reserved for it, because it has found no nodes"]


@pytest.mark.parametrize(("seconds", "is_bound"), [(55, False), (65, True)])
def test_a_pod_that_stays_terminating_keeps_its_quota_for_two_grace_periods(seconds, is_bound):
    cluster = team(1, 4)
    cluster.put(merge_patch(running("on-a-dead-node"), {"metadata": {"deletionTimestamp": "1970-01-01T00:17:10Z"}}))
    cluster.put(a_pod("replacement", cpu="1"))
    cluster.run(seconds)
    assert bool(cluster.bound("replacement")) == is_bound
