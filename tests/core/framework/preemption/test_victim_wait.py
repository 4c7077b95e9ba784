"""Each user learns until when a job waits for its victims, in a simulated cluster whose pods use their whole period."""

import pytest
import yaml
from testkit.builders.objects import a_cluster
from testkit.gpu_teams import CONFIG, job, queue, running
from testkit.live.quotas import a_gpu_node
from testkit.views import Views
from testkit.worlds import ended

from berth.api.json_objects import merge_patch
from berth.core.cluster.reservations.message_formatting import time_text
from berth.core.cluster.reservations.wait_cause_messages import cause_in
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.preemption.victim_wait import victim_wait_clause, victim_wait_in
from berth.testing.builders import a_node, a_pod
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import Viewer
from berth.tools.explain.messages.last_attempt import advice_on, advice_on_gang, last_message

DAY_S = 86_400
TEAMS = queue("a", deserved=8), queue("secret", deserved=0)
SIBLINGS = (
    queue("parent", deserved=8, capability=8),
    *(merge_patch(each, {"spec": {"parent": "parent"}}) for each in TEAMS),
    a_gpu_node("spare", 8),
)

pod_or_gang = pytest.mark.parametrize("size", [1, 2], ids=["pod", "gang"])


def borrowed(grace_s=DAY_S, teams=TEAMS, **args):
    config = yaml.safe_load(CONFIG.read_text("utf-8"))
    config["profiles"][0]["pluginConfig"][0]["args"] |= args
    world = ended(a_gpu_node("n1", 8), *teams, config=config)
    world.apply(job("secret", "slow", 2, 4, terminationGracePeriodSeconds=grace_s))
    world.run(100)
    return world


def submit(world, size):
    made = job("a", "mine", size, 4)
    world.apply(made if size > 1 else merge_patch(made, {"metadata": {"annotations": None}}))
    world.run(5)
    return [pod for pod in world.waiting() if pod.metadata.namespace == "a"]


def end_of_victims(world):
    return max(pod["metadata"].get("deletionTimestamp", "") for pod in world.all("Pod"))


def assert_all_are_told(world, pods, clause):
    assert pods
    for pod in pods:
        found = Views(world).about(pod)
        found["developer"] = explain(world.scheduler.dry_runs(), pod, viewer=Viewer("a".__eq__, sees_nodes=False))
        assert [name for name, each in found.items() if clause not in each.summary] == []
        assert {each.because.kind for each in found.values()} == {"preemption"}
        assert [name for name in ("tenant", "developer") if "secret" in repr(found[name])] == []
        assert [name for name in ("tenant", "developer") if "slow" in repr(found[name])] == []


@pod_or_gang
@pytest.mark.parametrize("teams", [TEAMS, SIBLINGS], ids=["full nodes", "a parent's limit"])
def test_the_job_starts_at_the_end_of_the_capped_period_that_all_are_told(teams, size):
    world = borrowed(teams=teams, maxReclaimGracePeriod="10m")
    until = time_text(int(world.now_s) + 600)
    pods = submit(world, size)
    assert end_of_victims(world) == until
    assert_all_are_told(world, pods, f"it waits for evicted pods to end, which may take until {until}")
    world.run(590)
    assert not running(world, "mine")
    assert_all_are_told(world, [world.pod(pod.key) for pod in pods], until)
    world.run(20)
    assert len(running(world, "mine")) == size


@pod_or_gang
def test_with_a_high_cap_all_are_told_the_end_of_the_victims_own_period(size):
    world = borrowed(maxReclaimGracePeriod="48h")
    until = time_text(int(world.now_s) + DAY_S)
    assert_all_are_told(world, submit(world, size), f"evicted pods to end, which may take until {until}")


@pod_or_gang
def test_all_are_told_the_capped_end_of_pods_that_their_owner_has_deleted(size):
    world = borrowed()
    until = time_text(int(world.now_s) + 600)
    for pod in running(world, "slow"):
        world.delete(pod)
    assert_all_are_told(world, submit(world, size), f" pods to end, which may take until {until}")


@pod_or_gang
@pytest.mark.parametrize("teams", [TEAMS, SIBLINGS], ids=["full nodes", "a parent's limit"])
@pytest.mark.parametrize(("deleted_for_s", "wait_s"), [(0, 600), (3600, 1)])
def test_a_borrower_that_its_owner_has_deleted_delays_the_job_by_at_most_the_cap(teams, size, deleted_for_s, wait_s):
    world = borrowed(teams=teams)
    for pod in running(world, "slow"):
        world.delete(pod)
    world.run(deleted_for_s)
    submit(world, size)
    world.run(wait_s + 10)
    assert len(running(world, "mine")) == size
    assert len([pod for pod in world.all("Pod") if "deletionTimestamp" in pod["metadata"]]) == 2 - size


@pod_or_gang
@pytest.mark.parametrize(("later_s", "words"), [(60, "may take until"), (120, "their grace period ended at")])
def test_no_end_is_promised_for_pods_that_are_stuck(monkeypatch, size, later_s, words):
    world = borrowed(grace_s=30)
    pod, *_ = submit(world, size)
    monkeypatch.setattr(DryRunScheduler, "now_s", world.now_s + later_s)
    assert f"{words} {end_of_victims(world)}" in explain(world.scheduler.dry_runs(), pod).summary


@pod_or_gang
def test_the_sentence_changes_nothing_that_earlier_releases_parse(size):
    for pod in submit(borrowed(), size):
        message = last_message(pod)
        before = message.removesuffix(f" I{victim_wait_in(message)[1:]}.")
        assert before != message
        assert [read(message) for read in (cause_in, advice_on, advice_on_gang)] == [
            read(before) for read in (cause_in, advice_on, advice_on_gang)
        ]


@pytest.mark.parametrize(
    ("grace_s", "words"),
    [
        pytest.param(180, "evicted pods to end, which may take until 1970-01-01T00:03:00Z", id="a new victim"),
        pytest.param(60, "terminating pods to end, which may take until 1970-01-01T00:02:00Z", id="a deleted pod"),
    ],
)
def test_the_sentence_describes_the_pod_that_ends_last(grace_s, words):
    deleted = a_pod("deleted", on="n", metadata={"deletion_timestamp": "1970-01-01T00:02:00Z"})
    victim = a_pod("victim", on="n", spec={"termination_grace_period_seconds": grace_s})
    cluster = a_cluster([a_node("n")], [deleted, victim])
    assert victim_wait_clause(cluster, [cluster.info(deleted), cluster.info(victim)], 0) == f"it waits for {words}"
