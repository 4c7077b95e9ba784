"""Nodes are reserved for a gang or pod that smaller jobs are starving."""

from itertools import count, pairwise

import pytest
from testkit.builders.config import a_document, decoded
from testkit.drivers.core_driver import name_in
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.recordings import Tape
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.kueue import KUEUE_PROFILE, a_kueue_workload, admission, admitted_pod
from testkit.live.manifests import a_node, a_pod, affinity_term, keep_apart_from
from testkit.live.pod_groups import VOLCANO_PROFILE, BuiltInGroups, CustomGroups, VolcanoGroups, members
from testkit.live.quotas import a_quota, in_namespace, quota_profile

from berth.api.json_objects import merge_patch
from berth.core.batch.reservations.starvation.node_search import ReservationNodeSearch
from berth.core.config.field_errors import ConfigError
from berth.core.framework.preemption.pods_by_priority import Ranking
from berth.core.messages.metrics_observer import Observer

BUILT_IN = BuiltInGroups()
START = "1970-01-01T00:16:40Z"  # of the simulation


def simulation(*gates, nodes=2, cpu="2", profile=None, **held_room):
    cluster = GroupSimulation(
        "1.37", *gates, config={"heldRoom": {"forGangsAfter": "5s", **held_room}}, **profile or {}
    )
    cluster.put(*(a_node(f"n{i}", cpu=cpu, labels={"rack": f"r{i // 2}"}) for i in range(nodes)))
    return cluster


def gang(name, size, form=BUILT_IN, **fields):
    return [form.group(name, size), *members(form, name, size, **{"cpu": "1", **fields})]


def running(name, node, cpu="1", owner="Job", **spec):
    meta = {"ownerReferences": [{"kind": owner, "name": name, "uid": name, "controller": True}]}
    return merge_patch(a_pod(name, cpu=cpu, nodeName=node, **spec), {"metadata": meta, "status": {"startTime": START}})


def held(cluster):
    return {
        hold.owner_name.partition("/")[2]: sorted(hold.node_names)
        for hold in cluster.scheduler.dry_runs().starvation_reservations
    }


def events(cluster, reason):
    return {name_in(each): each.note for each in cluster.recorded if each.reason == reason}


def message(cluster, pod):
    return cluster.listed("pods")[pod]["status"]["conditions"][0]["message"]


def stream(cluster, seconds, slots, large, make=lambda name: [a_pod(name, cpu="1")]):
    """Keep small jobs waiting, and end one each second. The *large* one comes once they run. Returns its wait."""
    names = (f"small{number}" for number in count())
    jobs = {}
    for second in range(-1, seconds):
        while len(jobs) < slots + 2:
            jobs[name] = make(name := next(names))
            cluster.put(*jobs[name])
        if second == 0:
            cluster.put(*large)
        cluster.run(1)
        if cluster.bound("large"):
            return second
        if second >= 0 and (name := next((it for it in jobs if cluster.bound(it)), None)):
            cluster.delete(*jobs.pop(name))
    return None


def half_empty(**held_room):
    """The gang `large` needs both nodes, and waits for the pod `job` on n0. Its room is held."""
    deadline = held_room.pop("deadline", {})
    cluster = simulation(**held_room)
    cluster.put(running("job", "n0", **deadline), *gang("large", 2, cpu="2"))
    cluster.run(6)
    assert held(cluster) == {"large": ["n0", "n1"]}
    return cluster


def test_a_reservation_moves_to_nodes_where_less_is_lacking():
    cluster = half_empty()
    cluster.put(a_node("n2", cpu="2"), running("other", "n2"), running("more", "n0", cpu="500m"))
    cluster.run(31)
    assert held(cluster) == {"large": ["n1", "n2"]}


@pytest.mark.parametrize("is_gang", [True, False], ids=["gang", "pod"])
def test_a_reservation_stays_unless_another_plan_waits_for_fewer_pods(is_gang):
    def younger(name, node, cpu):
        return merge_patch(running(name, node, cpu), {"status": {"startTime": "1970-01-01T00:17:00Z"}})

    cluster = simulation(nodes=1, cpu="3", forPodsAfter="5s")
    cluster.put(*(running(f"old{number}", "n0") for number in range(3)))
    cluster.put(*(gang("large", 1, cpu="3") if is_gang else [a_pod("large", cpu="3")]))
    cluster.run(6)
    cluster.delete(running("old0", "n0"))
    cluster.put(a_node("n1", cpu="3"), younger("one", "n1", "1"), younger("two", "n1", "2"))
    cluster.run(100)
    assert held(cluster) == {"large": ["n0"]}
    cluster.delete(younger("one", "n1", "1"))
    cluster.run(100)
    assert held(cluster) == {"large": ["n1"]}


def test_a_reservation_leaves_a_node_that_a_lasting_pod_has_made_useless():
    cluster = simulation()
    service = running("service", "n0", "500m", owner="ReplicaSet")
    cluster.put(
        service, running("job", "n0"), running("one", "n1"), running("two", "n1"), *gang("large", 1, cpu="1500m")
    )
    cluster.run(6)
    assert held(cluster) == {"large": ["n0"]}
    cluster.put(running("service", "n0", "1", owner="ReplicaSet"))
    cluster.run(31)
    assert held(cluster) == {"large": ["n1"]}


@pytest.fixture
def times_s(monkeypatch):
    """The times of the searches for held room."""
    found = []
    search = ReservationNodeSearch._plan
    monkeypatch.setattr(
        ReservationNodeSearch, "_plan", lambda self, *rest: found.append(self._core.tasks.now_s) or search(self, *rest)
    )
    return found


def test_a_reservation_does_not_search_while_nothing_changes(times_s):
    cluster = half_empty(giveUpAfter="10h")
    cluster.run(300)
    times_s.clear()
    cluster.run(7200)
    assert held(cluster)
    assert times_s == []


def test_a_reservation_searches_ever_less_often(times_s):
    cluster = half_empty(giveUpAfter="10h")
    for beat in range(240):
        cluster.put(merge_patch(cluster.listed("nodes")["n1"], {"metadata": {"annotations": {"beat": str(beat)}}}))
        cluster.run(30)
    periods_s = [round(later - earlier) for earlier, later in pairwise(times_s)]
    assert periods_s == sorted(periods_s)
    assert (periods_s[0], periods_s[-1]) == (30, 600)


@pytest.mark.parametrize(
    "spec", [{"unschedulable": True}, {"taints": [{"key": "broken", "effect": "NoSchedule"}]}], ids=["cordon", "taint"]
)
def test_an_old_reservation_ends_at_once_if_one_of_its_nodes_is_closed(spec):
    cluster = half_empty()
    cluster.run(1500)
    cluster.put(merge_patch(cluster.listed("nodes")["n1"], {"spec": spec}))
    cluster.run(2)
    assert held(cluster) == {}


# -- the start of large gangs and pods --------------------------------------------------------------------------------


@pytest.mark.parametrize("form", [BUILT_IN, CustomGroups(), VolcanoGroups()], ids=["built-in", "custom", "volcano"])
@pytest.mark.parametrize("small_gangs", [False, True], ids=["among pods", "among gangs of one"])
def test_a_gang_of_the_size_of_the_cluster_starts_among_small_jobs(form, small_gangs):
    cluster = simulation(profile=VOLCANO_PROFILE if isinstance(form, VolcanoGroups) else None)
    make = (lambda name: gang(name, 1, form)) if small_gangs else (lambda name: [a_pod(name, cpu="1")])
    assert 5 <= stream(cluster, 20, 4, gang("large", 4, form), make) <= 10
    assert (len(cluster.bound("large")), cluster.evicted, cluster.audit()) == (4, [], [])
    assert "large" not in held(cluster)


@pytest.mark.parametrize("minor", ["1.36", "1.38"])
def test_a_gang_starts_on_other_versions(minor):
    cluster = GroupSimulation(minor, config={"heldRoom": {"forGangsAfter": "5s"}})
    cluster.put(a_node("n0", cpu="2"))
    assert 5 <= stream(cluster, 20, 2, gang("large", 2, cluster.built_in)) <= 10


def test_a_workload_that_kueue_has_admitted_starts():
    workload = a_kueue_workload("w", {"main": 4}, **admission({"main": 4}))
    pods = [admitted_pod(a_pod(f"large-{i}", cpu="1"), "w", "main") for i in range(4)]
    assert 5 <= stream(simulation(profile=KUEUE_PROFILE), 20, 4, [workload, *pods]) <= 10


def test_with_a_wait_of_zero_the_gang_starves():
    assert stream(simulation(forGangsAfter="0s"), 20, 4, gang("large", 4)) is None


def test_by_default_a_gang_waits_a_minute_and_a_single_pod_for_ever():
    cluster = GroupSimulation()
    cluster.put(a_node("n0", cpu="2"), running("job", "n0"), a_pod("pod", cpu="2"))
    cluster.run(400)
    cluster.put(*gang("large", 2))
    cluster.run(59)
    assert held(cluster) == {}
    cluster.run(2)
    assert held(cluster) == {"large": ["n0", "n0"]}


def test_a_large_pod_starts_if_the_operator_asks_for_that():
    cluster = simulation(nodes=1, cpu="4", forPodsAfter="5s")
    assert 5 <= stream(cluster, 20, 4, [a_pod("large", cpu="4")]) <= 10


def test_a_pod_that_needs_only_the_resources_of_one_other_is_left_to_the_order():
    cluster = simulation(nodes=1, forPodsAfter="5s")
    cluster.put(running("a", "n0"), running("b", "n0"), a_pod("equal", cpu="1"), *gang("one", 1))
    cluster.run(6)
    assert held(cluster) == {}


def test_a_pod_for_which_no_node_can_be_reserved_waits_without_an_error(caplog):
    cluster = simulation(nodes=1, forPodsAfter="5s")
    cluster.put(running("web", "n0", owner="ReplicaSet"), running("job", "n0"), a_pod("large", cpu="2"))
    assert held(cluster.settle(6)) == {}
    assert [record for record in caplog.records if record.exc_info] == []


SPREAD = {**affinity_term("web", "rack"), "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}


@pytest.mark.parametrize(
    "rule",
    [{"topologySpreadConstraints": [SPREAD]}, {"affinity": keep_apart_from("web", "rack")}],
    ids=["a spread constraint", "anti-affinity"],
)
def test_a_rule_that_excludes_a_node_in_one_namespace_delays_no_reservation_in_another(rule):
    cluster = simulation(nodes=1, forPodsAfter="5s")
    web = running("web", "n0", "0", owner="ReplicaSet", labels={"app": "web"})
    cluster.put(a_node("tiny", cpu="1", labels={"rack": "r1"}), web, running("a", "n0"), running("b", "n0"))
    cluster.put(a_pod("excluded", cpu="2", labels={"app": "web"}, **rule))
    cluster.run(1)
    cluster.put(in_namespace("other", a_pod("large", cpu="2", labels={"app": "web"}, **rule)))
    assert held(cluster.settle(7)) == {"large": ["n0"]}


def test_a_dry_run_shows_a_pod_its_own_reservation_as_free():
    cluster = simulation(nodes=1, forPodsAfter="5s")
    cluster.put(running("job", "n0"), a_pod("large", cpu="2"))
    cluster.run(6)
    cluster.delete(a_pod("job"))
    cluster.deliver_all()
    dry_runs = cluster.scheduler.dry_runs()
    pod = dry_runs.find("default/large")
    assert (dry_runs.attempt(pod).node_name, dry_runs.verdicts(pod).codes) == ("n0", {})
    assert len(cluster.cluster.nominations) == 1


def test_a_composite_group_starts():
    cluster = simulation("TopologyAwareWorkloadScheduling", "CompositePodGroup")
    policy = {"schedulingPolicy": {"gang": {"minGroupCount": 2}}}
    head = {"apiVersion": BUILT_IN.composite_api_version, "kind": "CompositePodGroup", "spec": policy}
    large = [merge_patch(BUILT_IN.group("large", None), {"spec": None}) | head]
    for name in ("large-a", "large-b"):
        large += [BUILT_IN.group(name, 2, parentCompositePodGroupName="large"), *members(BUILT_IN, name, 2, cpu="1")]
    assert 5 <= stream(cluster, 20, 4, large) <= 10


# -- the choice of nodes ----------------------------------------------------------------------------------------------


def test_the_nodes_where_least_is_lacking_are_reserved_but_none_with_a_lasting_pod():
    cluster = simulation(nodes=5, cpu="4")
    jobs = [running(f"job-{node}-{i}", node) for node, many in (("n0", 3), ("n1", 1), ("n2", 2)) for i in range(many)]
    cluster.put(*jobs, running("web", "n3", owner="ReplicaSet"), running("agent", "n4", owner="DaemonSet"))
    cluster.put(*gang("large", 2, cpu="4"))
    cluster.run(6)
    assert held(cluster) == {"large": ["n1", "n2"]}


def test_the_nodes_lie_in_one_domain():
    cluster = simulation("TopologyAwareWorkloadScheduling", nodes=4)
    cluster.put(running("a", "n1"), running("b", "n1"), running("c", "n2"))
    cluster.put(BUILT_IN.group("large", 2, topology_key="rack"), *members(BUILT_IN, "large", 2, cpu="2"))
    cluster.run(6)
    assert held(cluster) == {"large": ["n2", "n3"]}


NO_HOLD = {
    "a pod of a Deployment is in the way": [running("web", "n0", owner="ReplicaSet"), *gang("large", 4)],
    "it is larger than the cluster": [running("job", "n0"), *gang("large", 5)],
    "no node suits it": [running("job", "n0"), *gang("large", 4, nodeSelector={"a": "b"})],
    "it is no gang": [
        running("job", "n0"),
        running("other", "n1"),
        BUILT_IN.group("large", None),
        *gang("large", 2, cpu="2")[1:],
    ],
}


@pytest.mark.parametrize("case", NO_HOLD)
def test_nothing_is_reserved(case):
    cluster = simulation()
    cluster.put(*NO_HOLD[case])
    cluster.run(40)
    assert not cluster.cluster.nominations
    assert not cluster.bound("large")


def test_only_the_minimum_is_reserved_and_others_use_the_rest():
    cluster = simulation(cpu="3")
    cluster.put(running("job", "n0", cpu="2"), BUILT_IN.group("large", 2), *members(BUILT_IN, "large", 5, cpu="2"))
    cluster.run(6)
    cluster.put(a_pod("small-0", cpu="1"), a_pod("small-1", cpu="1"))
    cluster.run()
    assert (held(cluster), cluster.bound("small")) == ({"large": ["n0", "n1"]}, {"small-0": "n1"})


def test_one_gang_has_the_reservation_the_oldest_of_the_highest_priority():
    cluster = half_empty()
    cluster.put(*gang("younger", 2, cpu="2"))
    cluster.run(10)
    assert list(held(cluster)) == ["large"]
    urgent = gang("urgent", 2, cpu="2", priority=1, preemptionPolicy="Never")
    cluster.put(merge_patch(urgent[0], {"spec": {"priority": 1}}), *urgent[1:])
    cluster.run(40)
    assert list(held(cluster)) == ["urgent"]


# -- who may use the room ---------------------------------------------------------------------------------------------

BRIEF = {"terminationGracePeriodSeconds": 0}
USERS = {
    "no deadline": ({}, 0, False),
    "a higher priority": ({"priority": 1}, 0, True),
    "it ends in time": ({"activeDeadlineSeconds": 400, **BRIEF}, 0, True),
    "it ends too late": ({"activeDeadlineSeconds": 600, **BRIEF}, 0, False),
    "its grace period ends too late": ({"activeDeadlineSeconds": 400, "terminationGracePeriodSeconds": 300}, 0, False),
    "it comes too late": ({"activeDeadlineSeconds": 400, **BRIEF}, 195, False),
    "a short one comes late": ({"activeDeadlineSeconds": 10, **BRIEF}, 570, True),
}


@pytest.mark.parametrize("case", USERS)
def test_a_pod_may_use_the_reservation(case):
    spec, after_s, may_use = USERS[case]
    cluster = half_empty(deadline={"activeDeadlineSeconds": 600, **BRIEF})
    cluster.put(a_pod("first", cpu="1"))  # its cached results must not serve the other pod
    cluster.run(after_s)
    cluster.put(a_pod("small", cpu="1", **spec))
    cluster.run(1)
    assert (bool(cluster.bound("small")), cluster.bound("first")) == (may_use, {})


def test_there_is_no_backfill_if_no_end_is_known():
    cluster = half_empty()
    cluster.put(a_pod("small", cpu="1", activeDeadlineSeconds=1, **BRIEF))
    cluster.run(1)
    assert not cluster.bound("small")


# -- devices of claims ------------------------------------------------------------------------------------------------


def with_devices(*counts):
    cluster = simulation(nodes=len(counts), forPodsAfter="5s")
    cluster.put(a_device_class(), *(a_slice(f"n{i}", *(f"d{k}" for k in range(many))) for i, many in enumerate(counts)))
    return cluster


def with_claim(name, many=1):
    return [a_device_claim(name, count=many), a_pod_with(name, name)]


def device_gang(size, many=1):
    pairs = [with_claim(f"large-{i}", many) for i in range(size)]
    return [BUILT_IN.group("large", size), *(it for claim, pod in pairs for it in (claim, BUILT_IN.join(pod, "large")))]


@pytest.mark.sampled
@pytest.mark.parametrize(
    "large", [device_gang(4), device_gang(2, 2), with_claim("large", 2)], ids=["4x1", "2x2", "pod"]
)
def test_devices_gather_among_small_jobs(large):
    cluster = with_devices(2, 2)
    assert 5 <= stream(cluster, 20, 4, large, with_claim) <= 10
    assert cluster.evicted == []


def test_only_the_needed_devices_are_reserved_and_their_release_requeues_pods():
    cluster = with_devices(2, 3)
    cluster.put(*with_claim("job", 3))
    cluster.run()
    cluster.put(a_slice("n0", "d0", "d1", "d2"), *device_gang(2, 2))
    cluster.run(6)
    cluster.put(*with_claim("small-0"), *with_claim("small-1"), a_pod("small-cpu", cpu="1"))
    cluster.run(1)
    assert set(cluster.bound("small")) == {"small-0", "small-cpu"}
    cluster.delete(a_pod("large-0"))
    cluster.run(3)
    assert cluster.bound("small-1")


# -- teams ------------------------------------------------------------------------------------------------------------


def teams(nodes, *quotas, **args):
    cluster = simulation(nodes=nodes, profile=quota_profile(**args))
    cluster.put(*quotas, in_namespace("a", running("job", "n0")))
    return cluster


def of(namespace, objects):
    return [in_namespace(namespace, each) for each in objects]


@pytest.mark.parametrize(
    ("namespace", "spec", "may_use"),
    [("due", {}, True), ("borrower", {}, False), ("borrower", {"priority": 1}, True), ("none", {"priority": 1}, True)],
)
def test_a_borrowing_gang_reserves_nothing_against_a_guarantee_or_a_higher_priority(namespace, spec, may_use):
    cluster = teams(2, a_quota("a", {"cpu": 3}), a_quota("due", {"cpu": 1}), a_quota("borrower"))
    cluster.put(*of("a", gang("large", 2, cpu="2")))  # each member alone is within the guarantee
    cluster.run(6)
    cluster.put(in_namespace(namespace, a_pod("small", cpu="1", **spec)))
    cluster.run(1)
    assert (list(held(cluster)), bool(cluster.bound("small")), cluster.evicted) == (["large"], may_use, [])


@pytest.mark.parametrize(
    ("guarantee", "minimum", "free_cpu", "bound"),
    [
        pytest.param(3, 3, "0", 3, id="the guarantee covers the minimum"),
        pytest.param(2, 3, "1", 0, id="it covers only the members that would go into held room"),
        pytest.param(2, 2, "0", 2, id="it covers no member beyond the minimum"),
    ],
)
def test_a_gang_uses_the_reservation_of_a_borrower_only_if_its_whole_minimum_is_within_guarantee(
    guarantee, minimum, free_cpu, bound
):
    cluster = teams(2, a_quota("a", {"cpu": 1}), a_quota("b", {"cpu": guarantee}), halfLife="0s")
    cluster.put(*of("a", gang("large", 2, cpu="2")))
    cluster.run(6)
    cluster.put(a_node("free", cpu=free_cpu))
    cluster.put(*of("b", [BUILT_IN.group("small", minimum), *members(BUILT_IN, "small", 4, cpu="1")]))
    cluster.run(3)
    assert len(cluster.bound("small")) == bound
    assert bound or "small-0" in events(cluster, "RoomKept")


def test_a_gang_over_its_limit_gets_no_reservation_and_loses_the_one_it_has():
    cluster = teams(2, a_quota("a", None, {"cpu": 4}))
    cluster.put(*of("a", gang("large", 2, cpu="2")))
    cluster.run(40)
    assert held(cluster) == {}
    for limit, holders in ((5, ["large"]), (4, [])):
        cluster.put(a_quota("a", None, {"cpu": limit}))
        cluster.run(31)
        assert list(held(cluster)) == holders


def test_each_queue_has_one_reservation_and_pods_get_one_by_default():
    cluster = teams(3, a_quota("a"), a_quota("b"))
    cluster.put(*of("a", [running("job1", "n1"), running("job2", "n2")]))
    cluster.put(*(in_namespace(name[0], a_pod(name, cpu="2")) for name in ("a1", "a2", "b1")))
    cluster.run(299)
    assert held(cluster) == {}
    cluster.run(2)
    assert sorted(held(cluster)) == ["a1", "b1"]
    assert held(cluster)["a1"] != held(cluster)["b1"]


def test_the_younger_reservation_of_another_queue_yields_to_a_gang_of_the_size_of_the_cluster():
    cluster = teams(2, a_quota("a"), a_quota("b"), halfLife="0s")
    cluster.put(running("web", "n1", owner="ReplicaSet"), running("job1", "n1"), *of("a", gang("large", 2, cpu="2")))
    cluster.run(1)
    cluster.put(*of("b", gang("other", 1, cpu="2")))
    cluster.run(6)
    assert list(held(cluster)) == ["other"]
    cluster.run(30)
    cluster.delete(a_pod("web"))
    cluster.run(31)
    assert held(cluster) == {"large": ["n0", "n1"]}


# -- the end of a hold ------------------------------------------------------------------------------------------------

ENDS = {
    "the gang is deleted": lambda cluster: cluster.delete(*gang("large", 2)),
    "a member is deleted": lambda cluster: cluster.delete(a_pod("large-0")),
    "a node is cordoned": lambda cluster: cluster.put(
        merge_patch(a_node("n0", cpu="2"), {"spec": {"unschedulable": True}})
    ),
    "a lasting pod takes the room": lambda cluster: cluster.put(running("web", "n0", owner="StatefulSet")),
    "the gang starts elsewhere": lambda cluster: cluster.put(a_node("n2", cpu="2")),
    "a reload turns holds off": lambda cluster: cluster.reload(heldRoom={"forGangsAfter": "0s"}),
}


@pytest.mark.parametrize("case", ENDS)
def test_the_reservation_is_released_and_pods_are_requeued(case):
    cluster = half_empty()
    cluster.put(a_pod("small", cpu="1"))
    cluster.run(1)
    assert not cluster.bound("small")
    ENDS[case](cluster)
    cluster.run(31)
    assert cluster.bound("small")
    assert not cluster.cluster.nominations


def test_a_pod_that_never_ends_idles_the_nodes_only_once():
    cluster = half_empty(giveUpAfter="20s")
    cluster.put(a_pod("small", cpu="1"))
    cluster.run(18)
    assert not cluster.bound("small")
    cluster.run(2)
    assert cluster.bound("small")
    cluster.delete(a_pod("small"))
    cluster.put(*gang("next", 2, cpu="2"))
    cluster.run(400)
    assert [name_in(it) for it in cluster.recorded if it.reason == "RoomHeld"] == ["large", "large-0", "large-1"]
    assert events(cluster, "RoomGivenUp")["large"].endswith("1 pod(s) on n0 did not end: default/job")


def test_after_a_long_job_the_next_reservation_has_more_patience():
    cluster = half_empty(giveUpAfter="20s")
    cluster.run(100)
    cluster.put(running("next", "n1"))
    cluster.delete(a_pod("job"))
    cluster.run(90)
    assert list(held(cluster)) == ["large"]


def test_a_known_end_is_awaited_beyond_the_patience():
    cluster = half_empty(giveUpAfter="20s", deadline={"activeDeadlineSeconds": 100})
    cluster.run(120)
    assert list(held(cluster)) == ["large"]


def test_a_reservation_survives_a_reload():
    cluster = half_empty()
    cluster.put(a_pod("small", cpu="1"))
    cluster.reload(heldRoom={"forGangsAfter": "6s"}, percentageOfNodesToScore=50)
    cluster.run(40)
    assert (list(held(cluster)), cluster.bound("small")) == (["large"], {})
    assert sum(each.reason == "RoomHeld" and name_in(each) == "large" for each in cluster.recorded) == 1


def test_a_new_leader_restores_the_reservation_at_once():
    cluster = half_empty()
    cluster.put(*(merge_patch(it, {"metadata": {"creationTimestamp": START}}) for it in gang("large", 2, cpu="2")))
    cluster.put(a_pod("small", cpu="1"))
    cluster.restart()
    cluster.run()
    assert (list(held(cluster)), cluster.bound("small")) == (["large"], {})


def test_the_decisions_during_reservations_replay():
    cluster = simulation(forPodsAfter="8s")
    cluster.tick()
    tape = Tape(cluster.scheduler)
    cluster.put(running("job", "n0", activeDeadlineSeconds=20, **BRIEF), *gang("large", 2, cpu="2"))
    for second in range(20):
        cluster.delete(a_pod(f"small-{second - 2}"))
        cluster.put(a_pod(f"small-{second}", cpu="1", activeDeadlineSeconds=5, **BRIEF))
        cluster.run(1)
        if second == 9:
            assert (list(held(cluster)), len(cluster.bound("small"))) == (["large"], 2)
            tape.cut()
    assert not cluster.bound("small")
    cluster.delete(a_pod("job"))
    cluster.run(1)
    assert cluster.bound("large")
    tape.check()


@pytest.mark.parametrize(
    ("field", "value", "rule"),
    [
        ("forGangsAfter", "-1s", "must not be negative"),
        ("forPodsAfter", "-1s", "must not be negative"),
        ("giveUpAfter", "0s", "must be greater than zero"),
        ("forGangsAfter", 60, "must be a duration"),
    ],
)
def test_a_bad_setting_is_refused(field, value, rule):
    with pytest.raises(ConfigError, match=rf"heldRoom\.{field}.*{value}.*{rule}"):
        decoded(a_document(heldRoom={field: value}))


# -- what people see --------------------------------------------------------------------------------------------------


def test_the_gang_and_the_pods_that_it_blocks_are_notified():
    cluster = half_empty()
    stranger = merge_patch(a_pod("stranger", cpu="1"), {"metadata": {"namespace": "other"}})
    cluster.put(a_pod("small", cpu="1"), a_pod("huge", cpu="3"), stranger, *gang("next", 1))
    cluster.run(3)
    own = "reserved for it on n0, n1 since 1970-01-01T00:16:45Z, where it awaits the end of 1 pod(s)"
    assert events(cluster, "RoomHeld") == dict.fromkeys(("large", "large-0", "large-1"), f"Resources are {own}")
    assert own in cluster.described("large")
    assert set(events(cluster, "RoomKept")) == {"small", "stranger", "next", "next-0"}
    assert "until 1970-01-01T00:46:45Z if no pod ends there" in events(cluster, "RoomKept")["small"]
    assert message(cluster, "small").endswith(" Resources are reserved for the waiting PodGroup default/large.")
    assert "resources are reserved for the waiting PodGroup default/large" in cluster.described("next")
    assert "of another namespace" in message(cluster, "stranger")
    assert "default/large" not in message(cluster, "stranger") + events(cluster, "RoomKept")["stranger"]
    assert "reserved" not in message(cluster, "huge")


@pytest.mark.parametrize("limit", [None, 2000], ids=["room", "quota"])
def test_the_first_search_in_a_large_cluster_sorts_its_pods_in_short_steps(limit, monkeypatch):
    """Each sorted node costs a millisecond on this stopwatch."""
    sorted_rows = []
    sort = Ranking._sort
    monkeypatch.setattr(Ranking, "_sort", lambda ranking, row: (sorted_rows.append(row), sort(ranking, row)))
    monkeypatch.setattr(Observer, "stopwatch", staticmethod(lambda: len(sorted_rows) / 1000))
    cluster = simulation(nodes=100, cpu="20", profile=quota_profile() if limit else None, forPodsAfter="5s")
    cluster.put(*([a_quota("default", None, {"cpu": limit})] if limit else ()))
    cluster.put(*(running(f"job-{i}", f"n{i % 100}") for i in range(2000)), a_pod("large", cpu="20"))
    so_far = []
    cluster.after_event = lambda: so_far.append(len(sorted_rows))
    cluster.run(10)
    assert events(cluster, "RoomHeld").keys() == {"large"}
    assert max(after - before for before, after in pairwise(so_far)) <= 20
