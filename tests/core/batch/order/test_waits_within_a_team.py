"""Jobs wait behind their own team's jobs, and the manual's two remedies avoid that wait."""

import pytest
from testkit.failures.jobs import IndexedJob
from testkit.failures.stage import HOUR_S, FailureStage, failure_config
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import quantities

from berth.api.json_objects import merge_patch

PREEMPTING = {"spec": {"priority": 100}}
NOT_PREEMPTING = {"spec": {"priority": 100, "preemptionPolicy": "Never"}}
OWN_QUEUE = {"metadata": {"annotations": {"scheduling.volcano.sh/queue-name": "a-short"}}}


class Cluster(FailureStage):
    """Teams a and b are each guaranteed one of two nodes. The pods of the jobs named `short…` get the *patch*.

    If the patch names a queue, team a has two child queues, and `a-short` has 4 GPUs of the team's guarantee.
    """

    def __init__(self, patch):
        super().__init__(failure_config(preempts=True), 2, {"b": 1})
        self._patch = patch
        if patch is OWN_QUEUE:
            queue = VolcanoGroups().queue
            self.put(queue("a", deserved=quantities(8)))
            self.put(queue("a-batch", {"berth.dev/namespaces": "a"}, parent="a"))
            self.put(queue("a-short", {"berth.dev/namespaces": "a"}, parent="a", deserved=quantities(4)))
        else:
            self.set_queue("a", deserved=quantities(8))

    def add_member(self, owner, rank, pod):
        return super().add_member(owner, rank, merge_patch(pod, self._patch) if owner.name.startswith("short") else pod)

    def submit(self, team, name, **fields):
        job = IndexedJob(self, team, name, **fields)
        self.play(5)
        return job

    def evicted_teams(self):
        return {job.team for job in self.victims}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("patch", "starts"),
    [
        pytest.param({}, False, id="by default it waits"),
        pytest.param(PREEMPTING, True, id="a higher priority", marks=pytest.mark.slow),
        pytest.param(NOT_PREEMPTING, True, id="a higher priority that never preempts", marks=pytest.mark.slow),
        pytest.param(OWN_QUEUE, True, id="its own queue", marks=pytest.mark.slow),
    ],
)
def test_a_job_within_its_guarantee_behind_the_reservation_of_its_teams_gang(patch, starts):
    stage = Cluster(patch)
    stage.submit("b", "running", gpus=4)
    stage.submit("a", "gang", size=2)
    stage.play(24 * HOUR_S + 600)  # a gang that is larger than the guarantee gets its reservation after a day
    assert stage.scheduler.dry_runs().starvation_reservations
    short = stage.submit("a", "short", gpus=1)
    stage.play(600)
    assert (short.works(), stage.victims) == (starts, [])


@pytest.mark.parametrize(
    ("patch", "wait_min", "evicted"),
    [
        pytest.param({}, 60, set(), id="by default it waits for the backlog"),
        pytest.param(PREEMPTING, 0, {"a"}, id="a higher priority preempts a colleague"),
        pytest.param(NOT_PREEMPTING, 20, set(), id="a higher priority that never preempts gets the next free GPUs"),
        pytest.param(OWN_QUEUE, 0, {"a"}, id="its own queue reclaims from a colleague"),
    ],
)
def test_the_next_step_of_a_workflow_behind_the_backlog_of_its_team(patch, wait_min, evicted):
    """The first step ends, and the backlog takes its GPUs before the workflow's controller creates the second step."""
    stage = Cluster(patch)
    stage.submit("b", "running")
    stage.submit("a", "endless", gpus=4)
    stage.submit("a", "short-1", gpus=4, work_s=60)
    for number in range(3):
        stage.submit("a", f"backlog-{number}", gpus=4, work_s=1200)
    stage.play(50)
    created_s = stage.now_s
    step = stage.submit("a", "short-2", gpus=4)
    stage.play(2 * HOUR_S, step.works)
    assert (stage.now_s - created_s) / 60 == pytest.approx(wait_min, abs=1)
    assert stage.evicted_teams() == evicted


@pytest.mark.parametrize(
    ("patch", "reclaims"),
    [
        pytest.param(PREEMPTING, True, id="a higher priority"),
        pytest.param(NOT_PREEMPTING, False, id="a higher priority that never preempts"),
        pytest.param(OWN_QUEUE, True, id="its own queue"),
    ],
)
def test_whether_such_a_job_reclaims_from_another_team(patch, reclaims):
    stage = Cluster(patch)
    for number in range(2):
        stage.submit("b", f"running-{number}")
    short = stage.submit("a", "short", gpus=4)
    stage.play(120)
    assert short.works() == reclaims
