"""Allowing and rejecting pods that wait in Permit."""

from collections.abc import Callable

import pytest

from berth.core.framework.interface import WaitingPod
from berth.core.framework.status import SUCCESS, Code, Status, unschedulable
from berth.testing.builders import a_pod

PREEMPTED = Status(Code.ERROR, ("preempted",), "Preempter")
REJECTED = unschedulable("no").by("P")


def waiting_pod(wake: Callable[[], None] = lambda: None) -> WaitingPod:
    return WaitingPod(a_pod(), {"P": 10, "Q": 20}, wake)


def allow(*plugins: str) -> Callable[[WaitingPod], object]:
    def act(pod: WaitingPod) -> None:
        for plugin in plugins:
            pod.allow(plugin)

    return act


def reject(pod: WaitingPod) -> bool:
    return pod.reject("P", "no")


def preempt(pod: WaitingPod) -> bool:
    return pod.preempt("Preempter", "preempted")


# what is done, in order; the outcome
OUTCOMES: dict[str, tuple[list[Callable[[WaitingPod], object]], Status | None]] = {
    "nothing": ([], None),
    "one of two allows": ([allow("P")], None),
    "both allow": ([allow("P", "Q")], SUCCESS),
    "one allows twice": ([allow("P", "P")], None),
    "a stranger allows": ([allow("R")], None),
    "one rejects": ([reject], REJECTED),
    "one allows, the other rejects": ([allow("Q"), reject], REJECTED),
    "a plugin that has allowed rejects": ([allow("P"), reject], REJECTED),
    "it is preempted": ([preempt], PREEMPTED),
    "all allow, then one rejects": ([allow("P", "Q"), reject], SUCCESS),
    "all allow, then it is preempted": ([allow("P", "Q"), preempt], SUCCESS),
    "one rejects, then all allow": ([reject, allow("P", "Q")], REJECTED),
    "one rejects, then it is preempted": ([reject, preempt], REJECTED),
    "it is preempted, then all allow": ([preempt, allow("P", "Q")], PREEMPTED),
}


@pytest.mark.parametrize(("acts", "expected"), OUTCOMES.values(), ids=OUTCOMES)
def test_the_wait_ends_so_that(acts: list[Callable[[WaitingPod], object]], expected: Status | None) -> None:
    wakes: list[bool] = []
    pod = waiting_pod(lambda: wakes.append(True))
    for act in acts:
        act(pod)
    assert pod.outcome == expected
    assert len(wakes) == (expected is not None)


def test_reject_returns_whether_the_pod_was_still_waiting() -> None:
    pod = waiting_pod()
    assert [reject(pod), reject(pod), preempt(pod)] == [True, False, False]
    pod = waiting_pod()
    assert [preempt(pod), preempt(pod), reject(pod)] == [True, False, False]
    pod = waiting_pod()
    pod.allow("P")
    pod.allow("Q")
    assert [reject(pod), preempt(pod)] == [False, False]


def test_a_plugin_that_has_allowed_is_no_longer_pending() -> None:
    pod = waiting_pod()
    assert pod.pending == {"P": 10, "Q": 20}
    pod.allow("P")
    assert pod.pending == {"Q": 20}
    pod.reject("Q", "no")
    assert pod.pending == {}
