"""The everyday work of another scheduler resembles a backlog at times, but delays Berth's pods only briefly."""

from functools import partial

import pytest
from testkit.drivers.shared_devices import SharedDevices
from testkit.live.device_claims import a_device_claim, a_pod_with, a_slice
from testkit.live.manifests import a_node, a_pod

THEIRS = "default-scheduler"
UNSCHEDULABLE_PODS = 12
WARM_UP_S = 20


class Busy(SharedDevices):
    """Calls each of the *loads* once a second, with the world and the number of that second."""

    def __init__(self, *loads, devices=0):
        super().__init__(devices)
        self.put(a_node("other", cpu="0", pods=5000))
        self.loads = loads
        self.second = 0

    def pod(self, name):
        return self.listed("pods")[name]

    def reject(self, name, message=""):
        condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
        self.put(self.pod(name) | {"status": self.pod(name).get("status", {}) | {"conditions": [condition]}})

    def bind_and_end(self, name):
        self.put(self.pod(name) | {"spec": self.pod(name)["spec"] | {"nodeName": "other"}})
        self.delete(self.pod(name))

    def go(self, seconds):
        for _ in range(seconds):
            for load in self.loads:
                load(self, self.second)
            self.after(1)
            self.second += 1
        return self

    def starts(self, within_s):
        return any(self.go(1).bound("own") for _ in range(within_s))


def rewrites(world, second, status=None, **spec):
    """Pods that fit nowhere are retried in turn, and the node counts in their messages have changed."""
    if second == 0:
        for name in (f"big-{number}" for number in range(UNSCHEDULABLE_PODS)):
            world.put(a_pod(name, cpu="500", **{"schedulerName": THEIRS, **spec}) | {"status": status or {}})
            world.reject(name)
    world.reject(f"big-{second % UNSCHEDULABLE_PODS}", f"{second} Insufficient cpu")


def delayed(world, second, *, every_s, delay_s, **spec):
    """Pods arrive, and stay untouched for *delay_s*, as in Permit. Their scheduler then binds them."""
    if second % every_s == 0:
        world.put(a_pod(f"late-{second}", schedulerName=THEIRS, **spec))
    if second >= delay_s and (second - delay_s) % every_s == 0:
        world.bind_and_end(f"late-{second - delay_s}")


def batch_queue(world, second):
    """A batch scheduler writes nothing for its queued pods, and admits one every few seconds."""
    if second == 0:
        world.put(*(a_pod(f"queued-{number}", cpu="500", schedulerName="batch") for number in range(20)))
    if second % 4 == 0:
        world.bind_and_end(f"queued-{second // 4}")


def crash_loop(world, second):
    """A Job's pods could get the device. Each is rejected behind a backlog of 8 s, and is then deleted."""
    if second % 5 == 0:
        world.theirs(f"crash-{second}")
    if second >= 8 and (second - 8) % 5 == 0:
        world.they_refuse(f"crash-{second - 8}").after(0.01).end(f"crash-{second - 8}")


SHORT_BACKLOG = partial(delayed, every_s=1, delay_s=8)
LONG_BACKLOG = partial(delayed, every_s=1, delay_s=25)
RARE_GANGS = partial(delayed, every_s=10, delay_s=6, priority=9)


def freed_cpus(*loads, warm_up_s=WARM_UP_S, is_tried=True):
    """A node becomes free. Berth's pod outranks the rival, which stays pending because of the placeholder."""
    world = Busy(*loads)
    world.put(a_pod("running", cpu="64", schedulerName="berth", nodeName="n"))
    world.put(a_pod("rival", cpu="64", schedulerName=THEIRS))
    if is_tried:
        world.reject("rival")
    world.put(a_pod("own", cpu="64", schedulerName="berth", priority=10, preemptionPolicy="Never"))
    world.go(warm_up_s).delete(world.pod("running"))
    return world


def new_device(*loads):
    """A device appears. The rival is rejected again with the same message, and so without a write."""
    world = Busy(*loads)
    world.theirs(is_tried=True).ours().go(WARM_UP_S).put(a_slice("n", "d0"))
    return world


REWRITES = {
    "of kube-scheduler": rewrites,
    "of another scheduler": partial(rewrites, schedulerName="batch"),
    "of a higher priority": partial(rewrites, priority=9),
    "of nominated pods": partial(rewrites, status={"nominatedNodeName": "other"}),
}


@pytest.mark.parametrize("load", REWRITES.values(), ids=REWRITES)
def test_rewritten_messages_delay_a_pod_on_a_contested_node_only_for_one_pass(load):
    assert freed_cpus(load).starts(UNSCHEDULABLE_PODS + 10)


@pytest.mark.parametrize("load", REWRITES.values(), ids=REWRITES)
def test_rewritten_messages_overtake_a_stuck_competitor(load):
    assert new_device(load).starts(60)


@pytest.mark.parametrize("load", [batch_queue, partial(delayed, every_s=4, delay_s=10)], ids=["a queue", "Permit"])
def test_single_late_writes_delay_no_pod_on_a_contested_node(load):
    assert freed_cpus(load).starts(2)


@pytest.mark.parametrize("load", [batch_queue, RARE_GANGS], ids=["a queue", "Permit"])
def test_single_late_writes_prolong_no_wait_for_a_device(load):
    assert new_device(load).starts(35)


def test_single_late_writes_make_no_competitor_of_a_pod_whose_scheduler_does_not_exist():
    world = Busy(RARE_GANGS, devices=1)
    world.put(a_device_claim("rival"), a_pod_with("rival", "rival", schedulerName="absent"))
    assert world.go(WARM_UP_S).ours().starts(2)


@pytest.mark.parametrize(
    "contest", [new_device, partial(freed_cpus, LONG_BACKLOG, warm_up_s=40, is_tried=False)], ids=["a device", "CPUs"]
)
def test_a_pod_keeps_its_nomination_when_it_says_what_it_waits_for(contest):
    status = contest().go(15).pod("own")["status"]
    assert (status["conditions"][0]["reason"], status.get("nominatedNodeName")) == ("WaitingForOtherScheduler", "n")


def test_a_stream_of_competitors_in_a_steady_backlog_starves_no_pod():
    assert Busy(SHORT_BACKLOG, crash_loop, devices=1).go(WARM_UP_S).ours().starts(30)
