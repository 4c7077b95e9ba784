"""As a second scheduler, Berth avoids the devices that kube-scheduler would take, or lets it choose first."""

import itertools
import random
from functools import partial

import pytest
from testkit.drivers.shared_devices import STEP_S, KubeScheduler, SharedDevices
from testkit.effort import cases
from testkit.live.device_claims import a_device_claim, a_pod_with, a_slice
from testkit.live.quotas import a_quota, quota_profile
from testkit.live.volume_claims import a_claim

from berth.api.storage import SELECTED_NODE
from berth.core.scheduling.multi_scheduler.claim_wait import ClaimWait


def test_alone_it_takes_the_first_device_at_once_even_if_a_pod_names_a_scheduler_that_does_not_exist():
    world = SharedDevices(4, is_alone=True)
    world.put(a_device_claim("typo"), a_pod_with("typo", "typo", schedulerName="typo"))
    assert (world.ours().after(0).allocations(), world.bound()) == ({"own": "d0"}, {"own": "n"})


def test_with_another_scheduler_berth_takes_the_last_and_binds_within_a_second():
    world = SharedDevices(4).ours().after(0.3)
    assert (world.allocations(), world.bound()) == ({"own": "d3"}, {})
    assert world.after(0.4).bound() == {"own": "n"}


def test_it_keeps_the_drivers_order_among_unequal_devices():
    world = SharedDevices(0)
    offered = a_slice("n", "small-0", "small-1", "large-0", "large-1")
    for device in offered["spec"]["devices"]:
        device["capacity"] = {"memory": {"value": "1Gi" if "small" in device["name"] else "8Gi"}}
    world.put(offered)
    assert world.ours().after(0).allocations() == {"own": "small-1"}


@pytest.mark.parametrize(
    ("counts", "spec", "waits"),
    [
        pytest.param([1, 1, 1], {}, False, id="enough devices for all"),
        pytest.param([1, 1, 1, 1], {}, True, id="one pod too many"),
        pytest.param([4], {}, True, id="one pod wants all"),
        pytest.param([5], {}, False, id="one pod wants more than there are"),
        pytest.param([4], {"nodeSelector": {"pool": "other"}}, False, id="it selects other nodes"),
        pytest.param([4], {"cpu": "99"}, False, id="it is too large for the node"),
    ],
)
def test_it_writes_only_if_the_waiting_foreign_pods_cannot_reach_its_device(counts, spec, waits):
    world = SharedDevices(4)
    for number, count in enumerate(counts):
        world.theirs(f"rival-{number}", count=count, spec=spec)
    assert (world.ours().after(0.2).allocations() == {}) == waits


@pytest.mark.parametrize("is_for_all_nodes", [False, True])
def test_a_device_that_appears_goes_to_one_pod(is_for_all_nodes):
    world = SharedDevices(0).theirs(is_tried=True).ours().after(60)
    offered = a_slice("n", "d0")
    if is_for_all_nodes:
        offered["spec"] |= {"nodeName": None, "allNodes": True}
    world.put(offered)
    assert world.after(0.5).they_give("rival", "d0").after(20).allocations() == {"rival": "d0"}
    assert world.end("rival").after(2).bound() == {"own": "n"}


def test_a_pod_whose_claim_is_still_to_be_made_is_a_competitor():
    world = SharedDevices()
    world.put(a_pod_with("rival", "later", schedulerName="default-scheduler"))
    assert (world.ours().after(0.5).allocations(), world.after(1.5).bound()) == ({}, {"own": "n"})


@pytest.mark.parametrize(("is_tried", "seconds"), [(True, 2), (False, 34)], ids=["unschedulable", "never tried"])
def test_a_foreign_pod_is_a_competitor_only_for_a_limited_time(is_tried, seconds):
    assert SharedDevices().theirs(is_tried=is_tried).ours().after(seconds).bound() == {"own": "n"}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("delay_s", [8, 20, 29.9])
@pytest.mark.parametrize(
    ("is_tried", "is_nominated"),
    [(False, True), (True, True), (False, False)],
    ids=["a new pod", "a woken pod", "a new pod in Kubernetes 1.34, which nominates no node"],
)
def test_a_foreign_pod_whose_allocation_is_held_up_keeps_its_device(is_tried, is_nominated, delay_s):
    world = SharedDevices().theirs(is_tried=is_tried)
    if is_nominated:
        world.they_nominate("rival")
    world.ours().after(delay_s).they_give("rival", "d0")
    assert (world.after(60).allocations(), world.bound()) == ({"rival": "d0"}, {"rival": "n"})


def test_a_nominated_pod_that_is_stuck_is_given_up_after_half_a_minute():
    assert SharedDevices().theirs().they_nominate("rival").ours().after(34).bound() == {"own": "n"}


def test_a_late_nomination_gets_its_own_half_minute():
    world = SharedDevices().theirs().ours().after(25).they_nominate("rival").after(25).they_give("rival", "d0")
    assert world.after(60).bound() == {"rival": "n"}


def after_a_release(*rivals):
    """Foreign pods and one of ours have waited for the only device, which is free now."""
    world = SharedDevices().theirs("first").they_give("first", "d0")
    for name in rivals:
        world.theirs(name, is_tried=True)
    return world.ours().after(100).end("first")


@pytest.mark.parametrize("delay_s", [3, 29])
def test_requeued_pods_keep_their_device_even_if_their_scheduler_is_silent(delay_s):
    world = after_a_release("one", "two").after(delay_s).they_give("one", "d0")
    assert world.after(60).allocations() == {"one": "d0"}
    assert world.end("one").after(delay_s).they_give("two", "d0").after(60).allocations() == {"two": "d0"}


def test_so_does_a_pod_that_a_new_device_has_requeued():
    world = SharedDevices(0).theirs(is_tried=True).ours().after(60)
    world.put(a_slice("n", "d0"))
    assert world.after(29).they_give("rival", "d0").after(60).allocations() == {"rival": "d0"}


def test_a_pod_that_waits_for_something_else_costs_half_a_minute_only_once():
    world = after_a_release("stuck")
    assert world.after(34).bound() == {"own": "n"}
    assert world.ours("next").after(60).end("own").after(2).bound() == {"next": "n"}


def test_new_pods_that_fit_nowhere_do_not_prolong_the_wait():
    world = SharedDevices().theirs(is_tried=True).ours()
    for number in range(10):
        world.after(0.2).theirs(f"new-{number}").after(0.01).they_refuse(f"new-{number}")
    assert world.bound() == {"own": "n"}


@pytest.mark.parametrize("ours_first", [False, True])
def test_the_device_of_a_foreign_pod_that_waits_for_its_volume_stays_free(ours_first):
    world = SharedDevices()
    if ours_first:
        world.ours().after(0.1)
    world.theirs(spec={"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]})
    volume = a_claim("data", "slow")
    volume["metadata"]["annotations"] = {SELECTED_NODE: "n"}
    world.put(volume)
    assert world.ours().after(100).bound() == {}
    assert world.end("rival").after(12).bound() == {"own": "n"}


@pytest.mark.parametrize("spec", [{"schedulerName": "typo"}, {"nodeSelector": {"pool": "other"}}])
def test_no_device_stays_free_for_a_pod_that_no_scheduler_can_have_put_there(spec):
    world = SharedDevices()
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    volume = a_claim("data", "slow")
    volume["metadata"]["annotations"] = {SELECTED_NODE: "n"}
    pod = a_pod_with("rival", "rival", volumes=volumes, **{"schedulerName": "default-scheduler", **spec})
    world.put(volume, a_device_claim("rival"), pod)
    assert world.ours().after(1).bound() == {"own": "n"}


def test_a_stream_in_which_one_pod_is_always_new_delays_it_only_for_some_seconds():
    world = SharedDevices().theirs("new-0").ours()
    for number in range(1, 35):
        world.after(0.2).theirs(f"new-{number}").they_refuse(f"new-{number - 1}")
    assert world.bound() == {"own": "n"}


def test_a_gang_that_loses_one_device_gives_back_the_others():
    world = SharedDevices(4).theirs()
    names = [f"member-{number}" for number in range(4)]
    members = (world.built_in.join(a_pod_with(name, name, schedulerName="berth"), "gang") for name in names)
    world.put(world.built_in.group("gang", 4), *map(a_device_claim, names), *members)
    assert world.after(0.2).they_give("rival", "d0").after(3).allocations() == {"rival": "d0"}
    assert sorted(world.end("rival").after(3).bound()) == names


def test_reclaim_ends_if_foreign_pods_take_each_freed_device():
    world = SharedDevices(4, **quota_profile())
    world.put(a_quota("default"))
    for number in range(4):
        world.theirs(f"old-{number}").they_give(f"old-{number}", f"d{number}")
    world.put(a_device_claim("own"), a_pod_with("own", "own", schedulerName="berth", priority=9))
    for number in range(4):
        for victim in world.theirs(f"new-{number}", is_tried=True).after(15).evicted[number:]:
            device = world.allocations()[victim]
            world.end(victim).after(0.1).they_give(f"new-{number}", device)
    assert len(world.evicted) == 2


def played(seed):
    """Pods and gangs in a queue meet foreign pods on few devices. Returns the world at its end or its first fault."""
    chance = random.Random(seed)
    world = SharedDevices(chance.choice([2, 4]), **quota_profile())
    world.put(a_quota("default"))
    other = KubeScheduler(world, lag=chance.randint(1, 3))
    for step in range(3000):
        if step < 400 and chance.random() < 0.04:
            world.theirs(f"theirs-{step}")
        if step < 400 and chance.random() < 0.04:
            names = [f"ours-{step}-{number}" for number in range(chance.choice([1, 1, 2]))]
            pods = [a_pod_with(name, name, schedulerName="berth") for name in names]
            if len(pods) > 1:
                pods = [world.built_in.group(f"g{step}", 2), *(world.built_in.join(pod, f"g{step}") for pod in pods)]
            world.put(*map(a_device_claim, names), *pods)
        for name in world.bound():
            if chance.random() < 0.05:
                world.end(name)
        other.step()
        if world.after(STEP_S).used_twice() or (step >= 400 and not world.listed("pods")):
            break
    return world


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(cases(24)))
def test_no_device_is_used_twice_and_every_pod_runs(seed):
    world = played(seed)
    assert (world.used_twice(), list(world.listed("pods"))) == ([], [])


@pytest.mark.slow
def test_these_plays_notice_a_binding_that_does_not_wait(monkeypatch):
    async def at_once(_self, _claims):
        return ""

    monkeypatch.setattr(ClaimWait, "after_write", at_once)
    assert any(played(seed).used_twice() for seed in range(24))


def test_pods_that_cannot_use_the_node_do_not_use_up_the_time_of_the_search():
    world = SharedDevices()
    for number in range(30):
        world.theirs(f"elsewhere-{number}", spec={"nodeSelector": {"pool": f"other-{number}"}})
    world.parts.observer.stopwatch = partial(next, itertools.count(0, 0.001))
    assert list(world.ours().after(2).bound()) == ["own"]
