import pytest
from testkit.live.device_claims import a_device_claim, a_device_class, a_slice
from testkit.simulations import free_cpu, printed, run_of, simulated, waits
from testkit.worlds import a_workload, ended

from berth.simulated.worlds.simulated_cluster import Timing
from berth.simulated.worlds.snapshot import Snapshot
from berth.simulated.worlds.time_annotations import ARRIVES_AFTER
from berth.testing import a_node, a_pod, a_pod_group, an_object
from berth.testing.world_api import manifest_of
from berth.testing.world_config import world_config
from berth.tools.simulate.scenario import Scenario
from berth.tools.simulate.scenario_run import ScenarioRun


@pytest.mark.slow
def test_a_job_runs_its_pods_in_sequence_on_a_small_node() -> None:
    objects = a_node(cpu="1"), a_workload("Job", "work", parallelism=3, completions=3)
    run = run_of("--job-takes 5m", *objects)
    assert [(each.at_s, each.waiting) for each in run.timeline] == [(0, 3), (0, 2), (300, 1), (600, 0)]
    assert (run.elapsed_s, free_cpu(run)) == (900, [1000])
    cut = run_of("--job-takes 5m --until 7m", *objects)
    assert (cut.elapsed_s, waits(cut)) == (420, {"work": 1})


def test_a_drain_goes_as_fast_as_the_budget_recovers() -> None:
    run = run_of("now.yaml --drain node-03 --ready-after 1m")
    assert ([each.at_s for each in run.bound], run.drained[0].evicted, run.drained[0].kept) == ([0, 60, 120], 3, [])


def test_the_cause_after_a_drain_is_about_the_remaining_nodes() -> None:
    (waiting,) = run_of("now.yaml indexer.yaml --drain node-03").waiting
    assert waiting.sentence.startswith("No suitable node has 2 CPU free, although the nodes together do.")


@pytest.mark.slow
def test_a_drain_stops_if_a_replacement_finds_no_node() -> None:
    run = run_of("now.yaml --drain node-0[1-3]")
    assert (waits(run), sum(len(each.kept) for each in run.drained)) == ({"web": 1}, 2)


@pytest.mark.parametrize("flags", ["", "--anew"])
def test_a_failure_of_nodes_ignores_budgets(flags: str) -> None:
    assert waits(run_of(f"now.yaml --remove node/node-0[1-3] {flags}")) == {"web": 3}


@pytest.mark.parametrize("flags", ["--drain n1", "--remove node/n1"])
def test_a_pod_that_never_comes_back_is_named(flags: str) -> None:
    assert "no controller recreates them: default/web" in printed(flags, a_node(), a_pod(on="n1"))


def test_new_nodes_are_there_before_a_pod_would_preempt() -> None:
    run = run_of("now.yaml indexer.yaml --set pod/indexer:priority=1 --add-nodes 1")
    assert (waits(run), run.preempted) == ({}, [])


def test_nodes_that_come_after_the_end_do_not_help() -> None:
    assert waits(run_of("now.yaml indexer.yaml --add-nodes 1 --nodes-after 2m --until 1m")) == {"indexer": 1}


def test_a_setting_does_not_change_the_order_of_pods() -> None:
    assert waits(run_of("--set pod/a:cpu=2", a_node(cpu="2"), a_pod("a"), a_pod("b", cpu="2"))) == {"b": 1}


def test_pods_of_other_schedulers_stay() -> None:
    result = simulated("--anew", a_node(cpu="2"), a_pod(on="n1", cpu="1", spec={"scheduler_name": "other"}))
    assert (free_cpu(result.runs[0]), result.notes) == ([1000], ["--anew left out 1 pod of other schedulers."])


@pytest.mark.parametrize(("cpu", "left"), [(4, {}), (3, {"a": 1, "b": 1, "c": 1})])
def test_a_gang_comes_again_as_a_whole_without_a_recovery_reservation(cpu: int, left: dict[str, int]) -> None:
    pods = a_pod("first", cpu="1", on="n1"), *(a_pod(name, cpu="1", on="n1", group="job") for name in "abc")
    assert waits(run_of(f"--anew --set node/n1:cpu={cpu}", a_node(), a_pod_group(min_count=3), *pods)) == left


@pytest.mark.slow
def test_a_pod_that_comes_again_gets_other_devices() -> None:
    template = an_object("resource.k8s.io/v1", "ResourceClaimTemplate", "t", spec={"spec": a_device_claim("")["spec"]})
    app = a_workload("ReplicaSet", "app", pod={"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "t"}]})
    existing = ended(a_node(), a_device_class(), a_slice("n1", "gpu-0"), template, app).snapshot().objects
    for flags in ("--anew --set node/n1:unschedulable=true", "--drain n1", "--remove node/n1"):
        assert [each.node for each in run_of(f"--add-nodes 1 {flags}", *existing).bound] == ["new-1"]


@pytest.mark.parametrize(("until_s", "shares"), [(None, [0, 0.25, 0.5, 0.75, 1]), (250, [0, 0.4, 0.5, 0.8, 1])])
def test_progress_is_the_share_of_arrivals_or_of_the_time_until_the_end(until_s, shares) -> None:
    pods = [a_pod(f"pod-{at_s}", annotations={ARRIVES_AFTER: f"{at_s}s"}) for at_s in (100, 200, 300, 400)]
    snapshot = Snapshot(list(map(manifest_of, (a_node(), *pods))))
    scenario = Scenario(until_s=until_s, timing=Timing(is_annotated=True))
    seen = []
    config = world_config((), {}, None, None, {})
    ScenarioRun(snapshot, config, scenario, 0, lambda _at_s, _waiting, share: seen.append(share)).to_end()
    assert list(dict.fromkeys(seen)) == shares
