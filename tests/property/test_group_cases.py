"""Situations that other gang schedulers handle badly. Each runs in virtual time, for every form and version."""

import itertools
from typing import Any

import pytest
from testkit.drivers.group_simulation import REFUSAL, GroupSimulation
from testkit.drivers.scheduler_core import GONE
from testkit.live.manifests import a_node, a_pod, near
from testkit.live.pod_groups import BuiltInGroups, CustomGroups, GroupForm, members

from berth.api.json_objects import JsonObject, merge_patch
from berth.core.messages.core_events import WriteResult

SOON_S = 0.55


@pytest.fixture(params=[BuiltInGroups("1.36"), BuiltInGroups("1.37"), CustomGroups()], ids=["1.36", "1.37", "custom"])
def form(request: pytest.FixtureRequest) -> GroupForm:
    found: GroupForm = request.param
    return found


@pytest.fixture
def sim(form: GroupForm) -> GroupSimulation:
    return GroupSimulation(form.minor if isinstance(form, BuiltInGroups) else "1.37")


def gang(form: GroupForm, name: str, min_count: int, size: int = 0, priority: int = 0, **spec: Any) -> list[JsonObject]:
    """A PodGroup, and members of one CPU each."""
    pods = members(form, name, size or min_count, cpu="1", priority=priority, **spec)
    return [form.group(name, min_count, priority=priority), *pods]


@pytest.mark.sampled
@pytest.mark.parametrize("size", [3, 200])
def test_after_a_long_wait_a_gang_takes_freed_resources_at_once(
    sim: GroupSimulation, form: GroupForm, size: int
) -> None:
    blocker = a_pod("blocker", cpu="1", nodeName="n")
    sim.put(a_node("n", cpu=str(size), pods=500), blocker, *gang(form, "g", size, size + 1))
    sim.run(44)
    assert not sim.bound("g-")
    sim.delete(blocker)
    sim.run(0.1)
    assert len(sim.bound("g-")) == size


def test_a_refused_binding_is_sent_at_most_five_times_in_three_seconds(sim: GroupSimulation, form: GroupForm) -> None:
    sim.failing["g-3"] = WriteResult.REFUSED
    sim.put(a_node("n"), *gang(form, "g", 4), a_pod("later", cpu="1"))
    sim.run(3)
    assert 2 <= [name for _, name in sim.binding_requests].count("g-3") <= 5
    assert sorted(sim.bound()) == ["g-0", "g-1", "g-2"]
    assert REFUSAL in sim.described("g")


@pytest.mark.sampled(all_in_ci=True)
def test_after_a_restart_a_partly_bound_gang_goes_first(sim: GroupSimulation, form: GroupForm) -> None:
    sim.failing = dict.fromkeys(("g-2", "g-3"), WriteResult.FAILED)
    sim.put(a_node("n"), *gang(form, "g", 4))
    sim.run(SOON_S)
    sim.put(a_pod("a", cpu="1"), *gang(form, "b", 2))
    sim.failing.clear()
    sim.restart()
    sim.run(SOON_S)
    assert sorted(sim.bound()) == ["g-0", "g-1", "g-2", "g-3"]


def test_a_raised_minimum_does_not_hold_a_late_member_for_ever(sim: GroupSimulation, form: GroupForm) -> None:
    sim.put(a_node("n"), *gang(form, "g", 2))
    sim.run(1)
    sim.put(*gang(form, "g", 5, 3))
    sim.run(1)
    assert "3 of 5" in sim.described("g")
    sim.run(31)
    assert len(sim.bound()) == 3


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("restarted", [False, True])
def test_a_replacement_joins_a_gang_with_finished_members(
    sim: GroupSimulation, form: GroupForm, restarted: bool
) -> None:
    group, *pods = gang(form, "g", 4, 5)
    sim.put(a_node("n"), group, *pods[:4])
    sim.run(1)
    for pod, phase in zip(pods, ("Succeeded", "Succeeded", "Failed"), strict=False):
        sim.put({**pod, "status": {"phase": phase}})
    if restarted:
        sim.restart()
    sim.put(pods[4])
    sim.run(SOON_S)
    assert "g-4" in sim.bound()


def test_single_pods_are_preempted_before_a_gang_is_broken(sim: GroupSimulation, form: GroupForm) -> None:
    sim.put(a_node("a"), *gang(form, "low", 4, nodeName="a"))
    sim.put(a_node("b", cpu="2"), *(a_pod(f"single-{i}", cpu="1", nodeName="b") for i in range(2)))
    sim.put(*gang(form, "high", 2, priority=100))
    sim.run(1)
    assert sorted(sim.evicted) == ["single-0", "single-1"]


def test_the_message_names_the_best_rack_in_any_order_of_nodes() -> None:
    nodes = [a_node(f"n{i}", cpu="3" if i in (4, 7) else "2", labels={"rack": f"r{i}"}) for i in range(10)]
    messages = set()
    for order in (nodes, nodes[::-1]):
        sim = GroupSimulation("1.37", "TopologyAwareWorkloadScheduling")
        sim.put(*order, sim.built_in.group("g", 4, topology_key="rack"), *members(sim.built_in, "g", 4, cpu="1"))
        sim.run(1)
        messages.add(sim.described("g"))
    (message,) = messages
    assert "r4" in message
    assert "3 of 4" in message


def test_a_gated_member_does_not_hold_a_gang_that_has_enough_others(sim: GroupSimulation, form: GroupForm) -> None:
    gated = form.join(a_pod("gated", schedulingGates=[{"name": "example.com/quota"}]), "g")
    sim.put(a_node("n"), gated, *gang(form, "g", 3))
    sim.run(SOON_S)
    assert sorted(sim.bound()) == ["g-0", "g-1", "g-2"]


def test_a_pod_is_told_that_its_pod_group_is_missing(sim: GroupSimulation, form: GroupForm) -> None:
    sim.put(a_node("n"), *members(form, "absent", 1))
    sim.run(1)
    assert "default/absent" in sim.notes["absent-0"]


def test_a_gang_with_another_priority_than_its_members_is_tried_once() -> None:
    sim = GroupSimulation()
    sim.put(a_node("n"), sim.built_in.group("g", 2, priority=0), *members(sim.built_in, "g", 2, priority=1000))
    sim.run(1)
    cycles = sim.cycles
    sim.put(a_node("another"))
    sim.run(120)
    assert "got 1000 and 0" in sim.described("g")
    assert (sim.cycles, sim.bound()) == (cycles, {})


def test_gangs_of_one_name_in_two_namespaces_count_apart(sim: GroupSimulation, form: GroupForm) -> None:
    group, *pods = gang(form, "g", 2, 3)
    elsewhere = [merge_patch(each, {"metadata": {"namespace": "other"}}) for each in (group, pods[2])]
    sim.put(a_node("n"), group, *pods[:2], *elsewhere)
    sim.run(1)
    assert sorted(sim.bound()) == ["g-0", "g-1"]


@pytest.mark.sampled(all_in_ci=True)
def test_the_oldest_damaged_gang_takes_the_slot_that_returns(sim: GroupSimulation, form: GroupForm) -> None:
    sim.put(a_node("stays", cpu="3"), a_node("lost", cpu="3"), a_pod("filler", cpu="1"))
    for second, name in enumerate("bca"):
        created = {"metadata": {"creationTimestamp": f"1970-01-01T00:01:0{second}Z"}}
        sim.put(merge_patch(form.group(name, 2), created))
        sim.put(*(form.join(a_pod(f"{name}-{node}", cpu="1", nodeName=node), name) for node in ("stays", "lost")))
    sim.run(20)
    sim.delete(a_node("lost"), *(a_pod(f"{name}-lost") for name in "abc"))
    for name in "abc":
        sim.put(form.join(a_pod(f"new-{name}", cpu="1"), name))
        sim.run(1)
    sim.put(a_node("back", cpu="1"))
    sim.run(SOON_S)
    assert [pod for pod, node in sim.bound().items() if node == "back"] == ["new-b"]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("after_s", [0.05, 5])
def test_the_higher_of_two_woken_gangs_wins_without_preemption(
    sim: GroupSimulation, form: GroupForm, after_s: float
) -> None:
    blocker = a_pod("blocker", cpu="4", nodeName="n", priority=1000)
    sim.put(a_node("n"), blocker, *gang(form, "low", 3))
    sim.run(5)
    sim.put(*gang(form, "high", 3, priority=100))
    sim.run(after_s)
    sim.delete(blocker)
    sim.run(1)
    assert (sorted(sim.bound()), sim.evicted) == (["high-0", "high-1", "high-2"], [])


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("cpus", sorted(set(itertools.permutations("224"))), ids="".join)
def test_members_of_two_sizes_fit_in_any_order(sim: GroupSimulation, form: GroupForm, cpus: tuple[str, ...]) -> None:
    sim.put(a_node("a"), a_node("b"), form.group("g", 3))
    sim.put(*(form.join(a_pod(f"g-{i}", cpu=cpu), "g") for i, cpu in enumerate(cpus)))
    sim.run(SOON_S)
    assert len(sim.bound()) == 3


def test_workers_that_need_their_leader_may_come_before_it(sim: GroupSimulation, form: GroupForm) -> None:
    sim.put(a_node("full", cpu="64", pods=1, labels={"zone": "a"}), a_node("n", labels={"zone": "b"}))
    sim.put(*gang(form, "g", 4, 3, affinity=near("leader")))
    sim.put(form.join(a_pod("leader", cpu="1", labels={"app": "leader"}), "g"))
    sim.run(SOON_S)
    assert list(sim.bound().values()) == ["n"] * 4


@pytest.mark.slow
def test_many_waiting_gangs_do_not_flood_the_api_server_with_new_numbers() -> None:
    sim = GroupSimulation()
    blocker = a_pod("blocker", cpu="2", nodeName="n")
    sim.put(a_node("n"), *(each for i in range(20) for each in gang(sim.built_in, f"g{i}", 6)))
    sim.run(1)
    sim.trace.clear()
    for number in range(20):
        (sim.delete if number % 2 else sim.put)(blocker)
        sim.put(passing := a_pod(f"passing-{number}", cpu="1", nodeName="n"))
        sim.delete(passing)
        sim.run(0.5)
    assert len(sim.trace) < 50 * 10  # the default limit of requests, for these ten seconds
    sim.run(10)
    assert all("4 of 6" in sim.described(f"g{i}") for i in range(20))


def pods_of_job(form: GroupForm, job: str, count: int) -> list[JsonObject]:
    owned = {"metadata": {"ownerReferences": [{"kind": "Job", "name": job, "uid": job, "controller": True}]}}
    return [merge_patch(form.join(a_pod(f"{job}-{i}", cpu="1"), "g"), owned) for i in range(count)]


def run_old_job(sim: GroupSimulation, form: GroupForm, succeeded: int) -> None:
    """Let a job of four members run and end. Its custom resource gets the phase that the operator would write."""
    pods = pods_of_job(form, "old", 4)
    sim.put(a_node("n"), form.group("g", 4), *pods)
    sim.run(1)
    sim.put(*({**pod, "status": {"phase": "Succeeded" if i < succeeded else "Failed"}} for i, pod in enumerate(pods)))
    sim.put({**form.group("g", 4), "status": {"phase": "Failed"}})
    sim.run(1)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("restarted", [False, True])
@pytest.mark.parametrize("succeeded", [2, 4])
def test_a_new_job_in_a_used_pod_group_is_a_gang_of_its_own(
    sim: GroupSimulation, form: GroupForm, succeeded: int, restarted: bool
) -> None:
    run_old_job(sim, form, succeeded)
    *pods, replacement = pods_of_job(form, "new", 5)
    sim.put(blocker := a_pod("blocker", cpu="1", nodeName="n"))
    for pod in pods:
        sim.put(pod)
        sim.run(1)
    if restarted:
        sim.restart()
    sim.run(60)
    assert not sim.bound("new-")
    sim.delete(blocker)
    sim.run(1)
    if restarted:
        sim.restart()
    sim.delete(pods[0])
    for pod in (a_pod("filler", cpu="1"), replacement):
        sim.put(pod)
        sim.run(1)
    assert len(sim.bound("new-")) == 4


@pytest.mark.parametrize(("job", "at_once"), [("old", True), ("other", False)])
def test_a_last_member_of_another_owner_waits_only_thirty_seconds(
    sim: GroupSimulation, form: GroupForm, job: str, at_once: bool
) -> None:
    run_old_job(sim, form, 3)
    sim.put(pods_of_job(form, job, 5)[4])
    sim.run(1)
    assert (f"{job}-4" in sim.bound()) == at_once
    sim.run(30)
    assert f"{job}-4" in sim.bound()


def test_a_new_job_in_a_used_pod_group_waits_for_its_gated_members(sim: GroupSimulation, form: GroupForm) -> None:
    run_old_job(sim, form, 4)
    gated, *others = pods_of_job(form, "new", 4)
    sim.put(merge_patch(gated, {"spec": {"schedulingGates": [{"name": "example.com/quota"}]}}), *others)
    sim.run(60)
    assert not sim.bound("new-")


def stop_cleanly(sim: GroupSimulation, pod: JsonObject) -> None:
    """Stop a pod whose containers exit with 0. Such a pod has the phase Succeeded until it is gone."""
    for change in ({"metadata": {"deletionTimestamp": GONE}}, {"status": {"phase": "Succeeded"}}):
        sim.put(merge_patch(pod, change))
        sim.run(1)


def test_the_node_of_a_deleted_member_is_reserved_also_if_it_stops_cleanly(
    sim: GroupSimulation, form: GroupForm
) -> None:
    group, *pods, replacement = gang(form, "g", 4, 5)
    sim.put(a_node("n"), group, *pods)
    sim.run(1)
    sim.put(a_pod("filler", cpu="1"))
    stop_cleanly(sim, pods[0])
    sim.delete(pods[0])
    sim.run(5)
    sim.put(replacement)
    sim.run(SOON_S)
    assert sorted(sim.bound()) == ["g-1", "g-2", "g-3", "g-4"]


def test_a_restarted_gang_needs_its_minimum_while_the_old_members_stop(sim: GroupSimulation, form: GroupForm) -> None:
    group, *pods = gang(form, "g", 4, 8)
    sim.put(a_node("n"), group, *pods[:4])
    sim.run(1)
    sim.put(*(merge_patch(pod, {"metadata": {"deletionTimestamp": GONE}}) for pod in pods[:4]), *pods[4:])
    stop_cleanly(sim, pods[0])
    assert sorted(sim.bound()) == ["g-0", "g-1", "g-2", "g-3"]


@pytest.mark.sampled(all_in_ci=True)
def test_a_gang_preempts_as_soon_as_evictions_would_help(sim: GroupSimulation, form: GroupForm) -> None:
    """The node is full, so the affinity shows only in the search for victims."""
    sim.put(a_node("n", labels={"zone": "a"}), a_pod("low", cpu="4", nodeName="n"))
    sim.put(*gang(form, "g", 2, priority=100, affinity=near("store")))
    sim.run(60)
    assert not sim.evicted
    sim.put(a_pod("store", nodeName="n", priority=1000, labels={"app": "store"}))
    sim.run(SOON_S)
    assert sim.evicted == ["low"]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("succeeded", [2, 4])
def test_a_partly_bound_job_in_a_used_pod_group_goes_first(
    sim: GroupSimulation, form: GroupForm, succeeded: int
) -> None:
    run_old_job(sim, form, succeeded)
    *pods, replacement = pods_of_job(form, "new", 5)
    sim.failing["new-3"] = WriteResult.REFUSED
    sim.put(*pods)
    sim.run(1)
    sim.delete(pods[3])
    for pod in (blocker := a_pod("blocker", cpu="1"), a_pod("filler", cpu="1"), replacement):
        sim.put(pod)
        sim.run(5)
    sim.delete(blocker)
    sim.run(SOON_S)
    assert len(sim.bound("new-")) == 4
