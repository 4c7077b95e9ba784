"""Pods must not preempt for a while after the API server refused to bind them."""

from msgspec.structs import replace

from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.preemption_backoff import PreemptionBackoff, Round, Streak
from berth.testing.builders import a_pod

POD = a_pod("important")


def backoffs_s(backoff: PreemptionBackoff, times: int) -> list[float]:
    """The length of each backoff, if the pod preempts again as soon as it may."""
    now_s = 1000.0
    found = []
    for _ in range(times):
        backoff.evicted_for(POD)
        backoff.refused(POD, now_s)
        start_s = now_s
        while backoff.must_wait(POD, now_s):
            backoff.refused(POD, now_s)  # a binding to free room is refused, too
            now_s += 10
        found.append(now_s - start_s)
    return found


def test_the_backoff_grows_with_each_refusal_after_a_preemption() -> None:
    assert backoffs_s(PreemptionBackoff(), 7) == [60, 120, 240, 480, 960, 1800, 1800]


def test_a_refusal_without_a_preemption_starts_no_backoff() -> None:
    backoff = PreemptionBackoff()
    backoff.refused(POD, 1000)
    assert not backoff.must_wait(POD, 1000)


def test_a_changed_pod_may_preempt_at_once() -> None:
    backoff = PreemptionBackoff()
    backoff.evicted_for(POD)
    backoff.refused(POD, 1000)
    changed = replace(POD, metadata=replace(POD.metadata, labels={"team": "a"}))
    assert backoff.must_wait(POD, 1001)
    assert not backoff.must_wait(changed, 1001)


def test_the_end_of_a_backoff_is_reported_once() -> None:
    backoff = PreemptionBackoff()
    backoff.evicted_for(POD)
    backoff.refused(POD, 1000)
    assert [backoff.pop_ended(now_s) for now_s in (1059, 1060, 1061)] == [[], [POD], []]


def test_bound_pods_are_forgotten_and_the_others_are_limited() -> None:
    backoff = PreemptionBackoff()
    backoff.evicted_for(POD)
    backoff.bound(POD.uid)
    assert len(backoff) == 0
    for number in range(3000):
        backoff.evicted_for(a_pod(f"p{number}"))
    assert len(backoff) == 1024


def test_the_third_round_starts_a_pause_unless_it_is_excused() -> None:
    backoff = PreemptionBackoff()
    backoff.streaks[POD.uid] = Streak(PodInfo(POD), Round(["n1"]), earlier=2)
    assert not backoff.is_paused(POD.uid)
    backoff.victim_deleted(POD.uid)
    assert backoff.is_paused(POD.uid)
    backoff.excuse_round(POD.uid)
    assert not backoff.is_paused(POD.uid)


def test_resources_that_another_scheduler_takes_count_once_per_preemption() -> None:
    backoff = PreemptionBackoff()
    backoff.evicted_for(POD)
    backoff.on_resources_taken(POD.uid, 1000)
    backoff.on_resources_taken(POD.uid, 1000)
    assert not backoff.is_futile(POD, 1000)
    backoff.evicted_for(POD)
    backoff.on_resources_taken(POD.uid, 1000)
    assert [backoff.is_futile(POD, now_s) for now_s in (2799, 2800)] == [True, False]
