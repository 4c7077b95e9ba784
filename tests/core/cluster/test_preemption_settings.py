"""The ways to limit preemption: the setting `preemption`, a PodGroup's PriorityClass, and Volcano's annotation."""

import json

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.recordings import Tape
from testkit.failures.jobs import IndexedJob
from testkit.failures.stage import FailureStage, failure_config
from testkit.live.pod_groups import CustomGroups, VolcanoGroups
from testkit.live.quotas import a_gpu_node, a_quota, a_team_pod, in_namespace, team_pods
from testkit.worlds import ended, events

from berth.api.json_objects import merge_patch
from berth.cli.commands.explain import explain
from berth.testing import a_node, a_pod, an_object
from berth.v1 import Plugin, evict

CRITICAL = 2_000_000_000
TURNED_OFF = "the configuration turns preemption off"
every_form = pytest.mark.parametrize("form", ["pod", "built-in", "custom", "volcano"])


def a_cluster(*quotas, **config):
    """Return one node of two GPUs, which two pods of team a fill."""
    enabled = [{"name": name} for name in ("Coscheduling", "VolcanoGangs", "CapacityScheduling")]
    plugins = {"multiPoint": {"enabled": enabled}, "queueSort": {"disabled": [{"name": "Coscheduling"}]}}
    cluster = GroupSimulation(config=config, plugins=plugins)
    cluster.put(a_gpu_node("n", 2), *quotas, *team_pods("a", 2, prefix="running"))
    return cluster.settle(5)


def submit(cluster, form, team, priority=0, **group_spec):
    objects = team_pods(team, 2, prefix="new", priority=priority)
    if api := {"built-in": cluster.built_in, "custom": CustomGroups(), "volcano": VolcanoGroups()}.get(form):
        group = api.group("new", 2, **group_spec, **({"priority": priority} if form == "built-in" else {}))
        objects = [in_namespace(team, group), *(api.join(pod, "new") for pod in objects)]
    cluster.put(*objects)
    return cluster.settle(20)


@every_form
@pytest.mark.parametrize(
    ("quotas", "team", "priority"),
    [
        pytest.param([], "a", 10, id="by priority"),
        pytest.param([a_quota("a", 2, 2)], "a", 10, id="at the queue's limit"),
        pytest.param([a_quota("a", 0), a_quota("b", 2)], "b", 0, id="by reclaim"),
    ],
)
def test_no_pod_is_evicted_until_a_reload_turns_preemption_on(form, quotas, team, priority):
    cluster = a_cluster(*quotas, preemption=False)
    tape = Tape(cluster.scheduler)
    assert submit(cluster, form, team, priority).evicted == []
    tape.check()
    cluster.reload(preemption=True)
    assert cluster.settle(20).evicted


@every_form
def test_system_critical_pods_still_preempt(form):
    assert submit(a_cluster(a_quota("a", 2), preemption=False), form, "kube-system", CRITICAL).evicted


@every_form
def test_a_guarantee_still_gets_the_next_free_resources(form):
    cluster = a_cluster(a_quota("a", 0), a_quota("b", 2), preemption=False)
    cluster.put(*team_pods("a", 2, prefix="older"))
    submit(cluster.settle(5), form, "b")
    assert TURNED_OFF in cluster.notes["new-0"]
    cluster.delete(*team_pods("a", 2, prefix="running"))
    assert set(cluster.settle(20).bound()) == {"new-0", "new-1"}


@pytest.mark.parametrize("guarantees", [{"a": 2, "b": 0}, {"a": 1, "b": 1}], ids=["guaranteed", "borrowing"])
def test_a_gang_starts_through_a_reservation(guarantees):
    stage = FailureStage(failure_config(preempts=True) | {"preemption": False}, 2, guarantees)
    for number in (1, 2):
        IndexedJob(stage, "b", f"running{number}", work_s=300 * number)
    stage.play(5)
    gang = IndexedJob(stage, "a", "gang", 2)
    stage.play(5)
    IndexedJob(stage, "a", "later")
    stage.play(650)
    assert (gang.works(), stage.victims) == (True, [])


@pytest.mark.parametrize("preemption", [True, False])
def test_the_setting_covers_the_evictions_of_a_users_plugin(preemption):
    class Evicts(Plugin):
        def post_filter(self, _pod, _reasons):
            return evict("n", [pod for node in self.nodes for pod in node.pods])

    profile = {"plugins": {"multiPoint": {"enabled": [{"name": "Evicts"}]}}}
    config = {"preemption": preemption, "profiles": [profile]}
    world = ended(a_node("n", cpu="1"), a_pod("running", cpu="1"), config=config, plugins=[Evicts])
    world.apply(a_team_pod("default", "new", {"cpu": 1}))
    world.run(5)
    assert bool(events(world)["preempted"]) == preemption


def test_kubectl_why_suggests_no_preemption_even_without_the_configuration(tmp_path, capsys):
    cluster = submit(a_cluster(preemption=False), "pod", "a", 10)
    objects = [*cluster.listed("nodes").values(), *cluster.listed("pods").values()]
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    explain(["new-0", "--namespace=a", str(file), "--output=wide"])
    output = capsys.readouterr().out
    assert TURNED_OFF in output
    assert "fits after a preemption" not in output


@pytest.mark.parametrize(
    ("policy", "team", "pod_priority", "victims"),
    [
        pytest.param("PreemptLowerPriority", "a", 0, 2, id="an ordinary class preempts"),
        pytest.param("Never", "a", 0, 0, id="Never forbids that"),
        pytest.param("Never", "a", 10, 2, id="the pods' own priority still preempts"),
        pytest.param("Never", "b", 0, 2, id="the gang still reclaims"),
    ],
)
def test_the_preemption_policy_of_a_pod_groups_class(policy, team, pod_priority, victims):
    urgent = an_object("scheduling.k8s.io/v1", "PriorityClass", "urgent", value=100, preemptionPolicy=policy)
    cluster = a_cluster(a_quota("a", 0), a_quota("b", 2), urgent)
    assert len(submit(cluster, "volcano", team, pod_priority, priorityClassName="urgent").evicted) == victims


@pytest.mark.parametrize("marked", ["running-0", "running-1"])
def test_an_unpreemptable_pod_is_the_last_victim_among_equals(marked):
    cluster = a_cluster(a_quota("a", 2))
    cluster.put(
        merge_patch(a_team_pod("a", marked), {"metadata": {"annotations": {"volcano.sh/preemptable": "false"}}})
    )
    for name in ("urgent-0", "urgent-1"):
        cluster.put(a_team_pod("a", name, priority=10))
        cluster.settle(5)
    assert cluster.evicted[1:] == [marked]
