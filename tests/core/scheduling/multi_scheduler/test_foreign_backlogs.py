"""A wait lasts while another scheduler's backlog may hide a decision, and ends if the competitor is stuck."""

import itertools
from collections import deque
from functools import partial

import pytest
from testkit.drivers.shared_devices import SharedDevices
from testkit.live.device_claims import FINALIZER, a_device_claim, a_pod_with, a_slice
from testkit.live.manifests import a_node, a_pod
from testkit.live.volume_claims import a_claim

from berth.api.storage import SELECTED_NODE
from berth.core.scheduling.multi_scheduler.foreign_backlogs import ForeignBacklogs
from berth.testing import builders

WRITE_S = 2.0
MINUTE = 30  # writes
THEIRS = "default-scheduler"


class Line:
    """The writes of a kube-scheduler, which leave in order at its rate limit. A pod's next write joins at the end."""

    def __init__(self, world):
        self.world = world
        self.writes = deque()
        self.allocated_twice = False
        self._numbers = itertools.count()
        world.put(a_node("other", cpu="0", pods=5000))

    def plain(self, count=1, *, is_tried=False, **spec):
        for name in (f"plain-{next(self._numbers)}" for _ in range(count)):
            self.world.put(a_pod(name, **{"schedulerName": THEIRS, **spec}))
            if is_tried:
                self.world.they_refuse(name)
            self.writes.append([partial(self.bind, name)])
        return self

    def bind(self, name, node="other"):
        self.world.put(self.world.listed("pods")[name] | {"spec": {"nodeName": node}})

    def allocate(self, name="rival", device="d0", *, nominates=True):
        world = self.world
        steps = [partial(self.finalize, name), partial(world.they_give, name, device)]
        self.writes.append([partial(world.they_nominate, name), *steps] if nominates else steps)
        return self

    def finalize(self, name):
        claim = self.world.listed("resourceclaims")[name]
        self.world.put(claim | {"metadata": claim["metadata"] | {"finalizers": [FINALIZER]}})

    def run(self, seconds, each_step=lambda: None):
        for _ in range(round(seconds / WRITE_S)):
            each_step()
            self.world.after(WRITE_S)
            if self.writes:
                first, *later = self.writes.popleft()
                first()
                self.writes.extend([later] if later else [])
            devices = list(self.world.allocations().values())
            self.allocated_twice |= len(set(devices)) < len(devices)
        return self

    @property
    def outcome(self):
        return self.allocated_twice, self.world.allocations()


ONLY_RIVAL = (False, {"rival": "d0"})


def behind(writes, count=1, **spec):
    return Line(SharedDevices(count)).plain(writes, **spec)


def starts(line, within_s, each_step=lambda: None):
    return any(line.run(WRITE_S, each_step).world.bound("own") for _ in range(round(within_s / WRITE_S)))


# -- devices behind a backlog -----------------------------------------------------------------------------------------


def contest_in_a_stream(minutes, *, nominates=True, **spec):
    """The backlog keeps its length, so that each of the rival's writes takes that long."""
    line = behind(minutes * MINUTE, **spec)
    line.world.theirs().after(1).ours()
    return line.allocate(nominates=nominates).run(3 * (minutes * 60 + 10), partial(line.plain, **spec))


@pytest.mark.slow
def test_no_device_is_allocated_twice_behind_five_minutes_of_backlog_while_plain_pods_keep_arriving():
    assert contest_in_a_stream(5).outcome == ONLY_RIVAL


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    "options",
    [
        pytest.param({}, id="the usual case"),
        pytest.param({"nominates": False}, id="Kubernetes 1.34 nominates no node"),
        pytest.param({"priority": 9}, id="the plain pods have a higher priority"),
        pytest.param({"schedulerName": "second"}, id="the plain pods have another profile of that scheduler"),
    ],
)
def test_each_write_of_a_competitor_may_take_the_whole_backlog(options):
    assert contest_in_a_stream(2, **options).outcome == ONLY_RIVAL


@pytest.mark.slow
def test_these_plays_notice_a_wait_that_expires(monkeypatch):
    monkeypatch.setattr(ForeignBacklogs, "exist", lambda _self: False)
    assert contest_in_a_stream(2).allocated_twice


def test_a_higher_priority_that_jumps_the_queue_overtakes_no_competitor():
    line = behind(2 * MINUTE)
    line.world.theirs().ours()
    line.allocate().run(10).plain(priority=9).writes.rotate()
    assert line.run(130).outcome == ONLY_RIVAL


@pytest.mark.parametrize("ours_after_s", [0, 60])
def test_a_requeued_competitor_keeps_its_device_behind_other_requeued_pods(ours_after_s):
    line = behind(3 * MINUTE, count=0, is_tried=True)
    line.world.theirs(is_tried=True).after(100).put(a_slice("n", "d0"))
    line.allocate().run(ours_after_s).world.ours()
    assert line.run(190 - ours_after_s).outcome == ONLY_RIVAL


def test_a_rejection_that_was_decided_before_the_device_became_free_is_outdated():
    line = behind(MINUTE, count=0)
    line.world.theirs().ours()
    line.writes.append([partial(line.world.they_refuse, "rival")])
    line.run(20, line.plain).world.put(a_slice("n", "d0"))
    assert line.run(42, line.plain).allocate(nominates=False).run(130, line.plain).outcome == ONLY_RIVAL


def test_writes_to_the_claims_of_other_pods_show_a_backlog_too():
    line = behind(0)
    for name in (f"elsewhere-{number}" for number in range(2 * MINUTE)):
        line.world.theirs(name, spec={"nodeSelector": {"pool": "other"}})
        line.writes.append([partial(line.finalize, name)])
    line.world.theirs().ours()
    assert line.allocate().run(130).outcome == ONLY_RIVAL


def test_so_do_the_selected_nodes_of_volumes():
    line = behind(0)
    for name in (f"data-{number}" for number in range(2 * MINUTE)):
        claim = a_claim(name, "slow")
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        line.world.put(claim, a_pod(name, schedulerName=THEIRS, volumes=volumes))
        selected = claim | {"metadata": claim["metadata"] | {"annotations": {SELECTED_NODE: "other"}}}
        line.writes.append([partial(line.world.put, selected)])
    line.world.theirs().ours()
    assert line.allocate().run(130).outcome == ONLY_RIVAL


def test_a_competitor_that_arrives_during_the_wait_counts_too():
    line = behind(2 * MINUTE)
    line.world.theirs("first").ours()
    line.run(20).world.theirs().end("first")
    assert line.allocate().run(110).outcome == ONLY_RIVAL


def test_a_competitor_that_arrives_too_late_for_the_allocation_still_prevents_the_binding():
    line = behind(MINUTE)
    world = line.world.theirs("first").ours()
    line.run(10, line.plain).world.theirs("second").end("first")
    line.run(10, line.plain).world.theirs()
    line.allocate().run(10, line.plain).world.end("second")
    assert line.run(6, line.plain).outcome == (False, {"own": "d0"})
    line.run(200, line.plain)
    assert (list(world.bound("rival")), list(world.bound("own"))) == (["rival"], [])


def rewrite(line, name, message, reason="Unschedulable"):
    condition = {"type": "PodScheduled", "status": "False", "reason": reason, "message": message}
    line.world.put(line.world.listed("pods")[name] | {"status": {"conditions": [condition]}})


def test_a_backlog_of_rewritten_messages_hides_a_competitor_too():
    line = behind(0)
    for name in (f"big-{number}" for number in range(2 * MINUTE)):
        line.world.put(a_pod(name, cpu="500", schedulerName=THEIRS))
        line.world.they_refuse(name)
        line.writes.append([partial(rewrite, line, name, "other counts")])
    line.world.theirs().ours()
    assert line.allocate().run(130).outcome == ONLY_RIVAL


@pytest.mark.parametrize("reason", ["SchedulerError", "Unschedulable"])
def test_a_pod_that_was_retried_before_its_failed_binding_became_visible_overtakes_no_competitor(reason):
    line = behind(2 * MINUTE)
    line.world.put(a_pod("retried", schedulerName=THEIRS))
    line.writes.insert(10, [partial(rewrite, line, "retried", "", reason)])
    line.writes.insert(12, [partial(line.bind, "retried")])
    line.world.theirs().ours()
    assert line.allocate().run(134).outcome == ONLY_RIVAL


def test_rejections_of_a_higher_priority_that_each_take_the_whole_backlog_overtake_no_competitor():
    line = behind(MINUTE, priority=9)
    line.world.put(a_pod("big", cpu="500", schedulerName=THEIRS, priority=9))
    line.world.theirs().ours()
    line.writes.append([partial(rewrite, line, "big", message) for message in "ab"])
    stream = partial(line.plain, priority=9)
    assert line.run(126, stream).allocate(nominates=False).run(140, stream).outcome == ONLY_RIVAL


@pytest.mark.parametrize("is_tried", [False, True], ids=["a new pod", "a requeued pod"])
def test_a_restart_of_berth_during_the_backlog_loses_no_competitor(is_tried):
    line = behind(3 * MINUTE)
    line.world.theirs(is_tried=is_tried).after(1).put(a_slice("n", "d0", "d1"), a_slice("n", "d0"))
    line.allocate().world.ours()
    line.run(50).world.restart()
    assert line.run(140).outcome == ONLY_RIVAL


def test_a_restart_of_berth_forgets_no_scheduler_with_another_name():
    line = behind(3 * MINUTE, schedulerName="second").run(10)
    line.world.put(a_device_claim("rival"), a_pod_with("rival", "rival", schedulerName="second"))
    line.allocate().world.ours()
    line.run(40).world.restart()
    assert line.run(140).outcome == ONLY_RIVAL


def test_a_pod_that_a_slow_list_shows_later_overtakes_no_competitor():
    now_s = 0.0
    backlogs = ForeignBacklogs(lambda: now_s)
    rival, *others = (
        builders.a_pod(f"pod-{version}", metadata={"resource_version": str(version)}) for version in (99, *range(1, 21))
    )
    backlogs.pod_waits(rival)
    now_s = 20.0
    for pod in others:
        backlogs.pod_waits(pod)
    now_s = 30.0
    for pod in others:
        now_s += 2.0
        backlogs.record_write(pod.uid)
    assert backlogs.may_hide_write_for(rival.uid, 0.0)


def test_the_pod_says_what_it_waits_for_and_starts_soon_after_the_competitor_is_deleted():
    line = behind(4 * MINUTE)
    world = line.world.theirs().ours()
    line.run(180)
    (condition,) = world.listed("pods")["own"]["status"]["conditions"]
    assert condition["reason"] == "WaitingForOtherScheduler"
    assert "(default-scheduler), whose pending pods could get the same devices on node n" in condition["message"]
    assert [each.note for each in world.recorded if each.reason == "FailedScheduling"] == [condition["message"]]
    world.end("rival")
    assert starts(line, 6)


def test_a_short_wait_is_not_reported():
    world = SharedDevices().theirs(is_tried=True).ours().after(20)
    assert [each.reason for each in world.recorded if each.type == "Warning"] == []


# -- stuck competitors ------------------------------------------------------------------------------------------------


def gated(world):
    world.theirs(spec={"schedulingGates": [{"name": "example.com/later"}]})


def without_claim(world):
    world.put(a_pod_with("rival", "missing", schedulerName=THEIRS))


def of_absent_scheduler(world):
    world.put(a_device_claim("rival"), a_pod_with("rival", "rival", schedulerName="absent"))


def requeued(world):
    world.theirs(is_tried=True).after(1).put(a_slice("n", "d0", "d1"), a_slice("n", "d0"))


STUCK = {
    "was never tried": lambda world: world.theirs(),
    "was nominated": lambda world: world.theirs().they_nominate("rival"),
    "is rejected again without a write": requeued,
    "has a scheduler that does not exist": of_absent_scheduler,
    "has a scheduler that is down": lambda world: (of_absent_scheduler(world), world.they_refuse("rival")),
}
STREAMS = {
    "nothing": lambda _line: None,
    "plain pods": Line.plain,
    "higher priorities": partial(Line.plain, priority=9),
    "higher priorities that were rejected first": partial(Line.plain, priority=9, is_tried=True),
}


@pytest.mark.parametrize("stream", STREAMS.values(), ids=STREAMS)
@pytest.mark.parametrize("stuck", STUCK.values(), ids=STUCK)
def test_without_a_backlog_a_pod_starts_within_two_minutes_beside_a_competitor_that(stuck, stream):
    line = behind(0)
    stuck(line.world)
    line.world.ours()
    assert starts(line, 120, partial(stream, line))


def test_a_competitor_whose_binding_fails_for_ever_is_no_backlog():
    line = behind(0)
    world = line.world.theirs().ours()
    errors = ({"type": "PodScheduled", "reason": "SchedulerError", "message": str(it)} for it in itertools.count())

    def fail():
        world.they_nominate("rival").after(0.1)
        world.put(world.listed("pods")["rival"] | {"status": {"nominatedNodeName": None, "conditions": [next(errors)]}})

    assert starts(line, 120, fail)


def test_old_pods_that_follow_each_other_on_a_full_node_are_no_backlog():
    line = behind(3 * MINUTE, is_tried=True)
    line.world.after(100).theirs().ours()

    def end_the_last():
        line.world.delete(*(line.world.listed("pods")[name] for name in line.world.bound("plain")))

    assert starts(line, 120, end_the_last)


@pytest.mark.parametrize("stuck", [gated, without_claim, lambda world: world.after(1).theirs(is_tried=True)])
def test_a_backlog_prolongs_no_wait_for_a_competitor_that_is_gated_or_was_rejected_beside_the_free_device(stuck):
    line = behind(2 * MINUTE).run(10)
    stuck(line.world)
    line.world.ours()
    assert starts(line, 40)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("stuck", STUCK.values(), ids=STUCK)
def test_a_backlog_that_never_ends_is_waited_for_only_until_it_overtakes_a_competitor_that(stuck):
    line = behind(MINUTE)
    stuck(line.world)
    line.world.ours()
    assert starts(line, 120, line.plain)


# -- CPUs behind a backlog --------------------------------------------------------------------------------------------


def contested_cpus(writes):
    line = behind(writes)
    line.world.put(a_pod("rival", cpu="64", schedulerName=THEIRS))
    return line


def own_pod(line):
    line.world.put(a_pod("own", cpu="64", schedulerName="berth"))
    return line


@pytest.mark.parametrize("ours_after_s", [10, 60])
def test_a_node_is_not_overbooked_behind_a_backlog(ours_after_s):
    line = contested_cpus(2 * MINUTE)
    line.writes.append([partial(line.bind, "rival", "n")])
    own_pod(line.run(ours_after_s, line.plain)).run(40, line.plain)
    assert "(default-scheduler), whose pending pods could get the same resources on node n" in line.world.notes["own"]
    assert not starts(line, 100, line.plain)


@pytest.mark.parametrize("ours_after_s", [WRITE_S, 10], ids=["before any write is late", "later"])
def test_a_large_pod_in_a_backlog_competes_on_a_cluster_of_many_nodes(ours_after_s):
    line = contested_cpus(4 * MINUTE)
    line.world.put(*(a_node(f"spare-{number}", cpu="0") for number in range(10)))
    assert not starts(own_pod(line.run(ours_after_s)), 60)


def test_a_wait_for_cpus_ends_once_the_backlog_reaches_a_later_pod_of_any_priority():
    line = own_pod(contested_cpus(2 * MINUTE).run(10))
    stream = partial(line.plain, priority=9)
    assert (starts(line, 100, stream), starts(line, 30, stream)) == (False, True)


def test_a_wait_for_cpus_ends_with_the_backlog():
    assert starts(own_pod(contested_cpus(MINUTE).run(10)), 62)


def test_a_backlog_delays_no_pod_whose_node_is_not_contested():
    assert starts(own_pod(behind(MINUTE, nodeSelector={"pool": "other"}).run(10)), WRITE_S)


@pytest.mark.slow
def test_a_backlog_of_five_minutes_overbooks_no_node():
    line = contested_cpus(5 * MINUTE)
    line.writes.append([partial(line.bind, "rival", "n")])
    assert not starts(own_pod(line.run(4)), 320, line.plain)


@pytest.mark.slow
def test_a_wait_for_cpus_ends_after_ten_minutes():
    line = own_pod(contested_cpus(12 * MINUTE).run(4))
    assert (starts(line, 596), starts(line, 6)) == (False, True)


def test_a_wait_for_cpus_ends_once_the_other_scheduler_has_written_more_than_its_pods_need():
    """The bindings of a few old pods fail for ever, so each is rejected again and again."""
    line = own_pod(contested_cpus(0).plain(5).run(WRITE_S))
    line.writes.clear()

    def fail():
        rewrite(line, "plain-1", "", "SchedulerError")
        rewrite(line, "plain-1", "")

    assert starts(line, 36, fail)
