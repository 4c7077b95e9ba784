"""The whole core beside a kubelet that refuses pods, in virtual time."""

import pytest
from msgspec.structs import replace
from testkit.gpu_teams import CONFIG, job, queue, running
from testkit.live.manifests import a_node
from testkit.live.quotas import GPU
from testkit.views import Views
from testkit.worlds import a_workload, ended

from berth.api.json_objects import merge_patch
from berth.core.cluster.kubelet_rejections import KubeletRejections
from berth.core.scheduler import Scheduler
from berth.core.scheduling.recording.journal import Journal
from berth.core.scheduling.recording.lines import DecisionLine
from berth.simulated.worlds import pod_lifecycle
from berth.testing import an_object
from berth.tools.configs.config_loading import registry_of


def gpu_node(name, gpus=8, nics=0):
    node = a_node(name)
    node["status"]["allocatable"] |= {GPU: str(gpus), "example.com/nic": str(nics)}
    return node


class RefusingKubeletStage(Journal):
    """The kubelet of the node `bad` refuses all pods with GPUs while it *is_broken*."""

    def __init__(self, monkeypatch):
        timing = pod_lifecycle.Timing(ready_after_s=1, job_takes_s=1e6)
        team = an_object("v1", "Namespace", "a"), queue("a", deserved=64)
        self.world = ended(gpu_node("bad"), *team, config=CONFIG, timing=timing)
        self.world.cluster.attached(KubeletRejections).is_on = True
        self.is_broken = True
        self.refused = 0
        self.lines = []
        in_phase = pod_lifecycle.in_phase

        def admit(pod, phase, now):
            is_refused = self.is_broken and pod["spec"]["nodeName"] == "bad" and GPU in str(pod["spec"]["containers"])
            self.refused += is_refused
            return in_phase(pod, "Failed" if is_refused else phase, now)

        monkeypatch.setattr(pod_lifecycle, "in_phase", admit)

    def write(self, line):
        self.lines.append(line)

    def play(self, seconds, *manifests):
        for each in manifests:
            self.world.apply(each)
        self.world.run(seconds)

    def restart_plugin(self, *, is_repaired):
        """Take the GPUs of the node `bad` away for five seconds, and play until three seconds after their return."""
        self.play(5, gpu_node("bad", gpus=0))
        self.is_broken = not is_repaired
        self.play(3, gpu_node("bad"))

    def running(self):
        return sorted(pod["spec"]["nodeName"] for pod in self.world.all("Pod") if pod["status"]["phase"] == "Running")


@pytest.fixture
def stage(monkeypatch):
    return RefusingKubeletStage(monkeypatch)


def test_the_default_profile_lacks_the_filter():
    assert "KubeletRefusals" not in ended().scheduler.profiles["default-scheduler"].plugins


def test_one_job_tries_after_each_pause(stage):
    stage.play(20, *(job("a", f"j{number}", gpus=8) for number in range(8)))
    assert stage.refused == 3  # two pods of the first job, and one of the second
    for seconds, refused in ((30, 4), (120, 5), (400, 5), (80, 6)):
        stage.play(seconds)
        assert stage.refused == refused


def test_an_uncordoned_node_opens_at_once(stage):
    stage.play(200, *(job("a", f"j{number}", gpus=8) for number in range(8)))
    stage.is_broken = False
    for is_cordoned in (True, False):
        stage.play(5, gpu_node("bad") | {"spec": {"unschedulable": is_cordoned}})
    assert stage.running() == ["bad"]


def test_a_repaired_node_gets_one_job_and_then_all(stage):
    stage.play(5, job("a", "x"), job("a", "y"))
    stage.play(30, *(job("a", f"j{number}") for number in range(4)))
    assert stage.refused == 3
    stage.is_broken = False
    stage.play(125)
    assert len(stage.running()) == 6


@pytest.mark.parametrize("pods", [1, 2], ids=["a pod", "a gang"])
def test_a_job_starts_as_soon_as_the_device_plugin_is_back(stage, pods):
    stage.play(40, job("a", "x", pods=pods))
    assert stage.refused == 2 * pods
    stage.restart_plugin(is_repaired=True)
    assert stage.running() == ["bad"] * pods


def test_a_plugin_in_a_crash_loop_costs_a_job_only_one_early_retry(stage):
    stage.play(40, job("a", "x"))
    for _ in range(25):
        stage.restart_plugin(is_repaired=False)
    assert stage.refused == 3
    assert [each["status"].get("failed") for each in stage.world.all("Job")] == [3]


def test_after_an_admitted_pod_the_next_return_ends_a_wait_again(stage):
    for started, name in enumerate("xy", 1):
        stage.is_broken = True
        stage.play(40, job("a", name))
        stage.restart_plugin(is_repaired=True)
        assert len(stage.running()) == started


def test_a_job_that_always_fails_keeps_no_other_pod_of_its_team_off_the_node(stage):
    stage.play(40, merge_patch(job("a", "x", pods=2), {"spec": {"backoffLimit": 1000}}))
    for _ in range(10):
        stage.restart_plugin(is_repaired=False)
    assert stage.refused == 6
    database = a_workload("StatefulSet", "db", pod={"schedulerName": "volcano"})
    stage.play(3, merge_patch(database, {"metadata": {"namespace": "a"}}))
    assert stage.running() == ["bad"]
    stage.is_broken = False
    stage.play(3, job("a", "colleague"))
    assert running(stage.world, "colleague")


def test_the_members_of_a_gang_count_as_one_rejection(stage):
    stage.play(1.5, job("a", "gang", pods=3))
    assert stage.refused == 3
    stage.is_broken = False
    stage.play(3)
    assert stage.running() == ["bad"] * 3


def test_a_gang_leaves_the_node(stage):
    stage.play(60, gpu_node("n1"), job("a", "gang", pods=2, gpus=8))
    stage.play(15, gpu_node("n2"))
    assert (stage.running(), stage.refused) == (["n1", "n2"], 2)


def test_a_whole_gang_tries_the_node_when_the_pause_ends(stage):
    stage.play(5, job("a", "gang", pods=2))
    stage.is_broken = False
    stage.play(125)
    assert stage.running() == ["bad", "bad"]


def test_nothing_is_evicted_from_a_closed_node_until_the_pause_ends(stage):
    stage.is_broken = False
    stage.play(5, job("a", "low", gpus=4), an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=9))
    stage.is_broken = True
    stage.play(5, job("a", "x"), job("a", "y"))
    stage.play(20, job("a", "high", gpus=8, priorityClassName="high"))
    assert not any("deletionTimestamp" in pod["metadata"] for pod in stage.world.all("Pod"))
    stage.play(10)
    assert any("deletionTimestamp" in pod["metadata"] for pod in stage.world.all("Pod"))


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("pods", [1, 2])
@pytest.mark.parametrize("full_nodes", [0, 2])
def test_each_view_names_the_node(stage, pods, full_nodes):
    for name in map("n{}".format, range(full_nodes)):
        stage.play(5, gpu_node(name), job("a", name, gpus=8, nodeSelector={"kubernetes.io/hostname": name}))
    stage.play(55, job("a", "x", pods=pods))
    for view, found in Views(stage.world).about(stage.world.waiting()[0]).items():
        assert "node/bad" in found.summary, (view, found.summary)


@pytest.mark.parametrize("pods", [1, 2])
def test_a_replay_closes_only_the_recorded_nodes(stage, pods):
    world = stage.world
    stage.lines += world.scheduler.capture()
    world.scheduler.record(stage)
    stage.play(55, job("a", "x", pods=pods))
    effective = world.effective
    past = Scheduler(effective.config, effective.features, registry=registry_of(effective))
    without_field = set()
    for line in stage.lines:
        if not isinstance(line, DecisionLine):
            past.restore(line, getattr(line, "t", past.now_s))
            continue
        assert past.repeat(line, line.t).decision.out == line.out
        if line.closed:
            without_field.add((line.out, past.repeat(replace(line, closed={}), line.t).decision.out))
    assert without_field == {("wait", "bind")}


def test_resources_are_reserved_only_on_open_nodes(stage):
    for name in ("n1", "n2"):
        stage.play(5, gpu_node(name), job("a", name, gpus=4, nodeSelector={"kubernetes.io/hostname": name}))
    stage.play(620, *(job("a", name, nodeSelector={"kubernetes.io/hostname": "bad"}) for name in "wxyz"))
    stage.play(90, job("a", "gang", pods=2, gpus=8))
    assert stage.refused == 6  # the third pause has begun, and lasts for eight minutes
    assert [sorted(hold.node_names) for hold in stage.world.scheduler.dry_runs().starvation_reservations] == [
        ["n1", "n2"]
    ]
