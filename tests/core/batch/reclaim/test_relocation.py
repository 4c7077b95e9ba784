"""After ten minutes, a guaranteed job may evict a borrowing queue's covered pods that can restart elsewhere."""

import pytest
from testkit.drivers.recordings import Tape
from testkit.failures.jobs import IGNORES_EVICTIONS, IndexedJob
from testkit.failures.stage import FailureStage, failure_config
from testkit.scattered_pods import (
    HOSTNAME,
    advance,
    evicted,
    gpu_node,
    runs,
    scatter,
    team,
    workload,
    world_with,
)
from testkit.worlds import a_budget

from berth.api.json_objects import merge_patch
from berth.testing import an_object

SWEEPS = [f"sweep{number}" for number in range(4)]
WEEK_S = 7 * 86_400


def scattered(*further, vision=None, per_node=(7, 7, 7, 7), **options):
    """vision is guaranteed 24 of 32 GPUs, and runs 7 pods of one GPU on each node."""
    world = world_with(vision or team("vision", 24), team("speech", 8), *further)
    return scatter(world, per_node, lambda number, used: [workload("vision", f"sweep{number}", used, **options)])


def ask(world, pods=1, gpus=8, for_s=900, **options):
    world.apply(workload("speech", "train", pods, gpus, kind="Job", **options))
    advance(world, for_s)
    return world


def test_a_guaranteed_job_starts_after_ten_minutes_and_the_borrower_keeps_its_guarantee():
    world = ask(scattered(), for_s=595)
    assert (runs(world, "train"), evicted(world)) == (0, {})
    advance(world, 60)
    assert (runs(world, "train"), runs(world, *SWEEPS)) == (1, 24)
    assert evicted(world) == {"sweep3": 7}  # the youngest pods lose the least work


@pytest.mark.slow
def test_victims_that_come_back_at_once_cause_no_loop_in_a_week():
    world = ask(scattered(), for_s=WEEK_S)
    assert (runs(world, "train"), runs(world, *SWEEPS), evicted(world).total()) == (1, 24, 7)


def test_a_recording_replays_a_relocation():
    config = failure_config(preempts=True)
    (profile,) = config["profiles"]
    for plugins in (
        profile["plugins"]["multiPoint"]["enabled"],
        profile["pluginConfig"],
    ):  # tapes lack bundled plugins
        plugins[:] = [each for each in plugins if each["name"] != "DevicePacking"]
    stage = FailureStage(config, 2, {"a": 1, "b": 1})
    small = [IndexedJob(stage, "b", f"small{number}", gpus=2) for number in range(8)]
    stage.play(60)
    for job in {job.members[0].node: job for job in small}.values():
        job.end_pods(has_succeeded=True)
    stage.play(60)
    tape = Tape(stage.scheduler)
    whole = IndexedJob(stage, "a", "whole")
    stage.play(900)
    assert (whole.works(), len(stage.victims), sum(job.works() for job in small)) == (True, 3, 4)
    tape.check()


def test_a_gang_relocates_pods_too():
    world = ask(scattered(vision=team("vision", 16), per_node=(5, 5, 5, 5)), pods=1, gpus=8, minimum=1)
    assert (runs(world, "train"), evicted(world).total()) == (1, 5)
    world = world_with(team("vision", 16), team("speech", 16))
    scatter(world, (5, 5, 5, 5), lambda number, used: [workload("vision", f"sweep{number}", used)])
    ask(world, pods=2, minimum=2)
    assert (runs(world, "train"), runs(world, *SWEEPS), evicted(world).total()) == (2, 16, 10)


@pytest.mark.parametrize(
    "spec",
    [
        pytest.param({"podFailurePolicy": IGNORES_EVICTIONS, "backoffLimit": 0}, id="it ignores evictions"),
        pytest.param({"backoffLimit": 7}, id="it has a retry for each victim"),
    ],
)
def test_the_places_stay_reserved_until_a_job_has_replaced_its_pods(spec):
    world = scattered(team("third", 0), kind="Job", **spec)
    ask(world, for_s=601)
    world.apply(workload("third", "filler", 4))
    advance(world, 1200)
    assert (runs(world, "train"), runs(world, *SWEEPS), runs(world, "filler")) == (1, 24, 0)
    assert evicted(world).total() == 7


FATAL_CODE = {"action": "FailJob", "onExitCodes": {"operator": "NotIn", "values": [0]}}
SPARED = {
    "a Job without enough retries": {"kind": "Job", "backoffLimit": 6},
    "a Job that an exit code may fail": {
        "kind": "Job",
        "podFailurePolicy": {"rules": [FATAL_CODE, *IGNORES_EVICTIONS["rules"]]},
    },
    "a Job with a deadline": {"kind": "Job", "podFailurePolicy": IGNORES_EVICTIONS, "activeDeadlineSeconds": 90_000},
    "a StatefulSet": {"kind": "StatefulSet", "podManagementPolicy": "Parallel"},
    "not preemptable": {"annotations": {"volcano.sh/preemptable": "false"}},
    "not safe to evict": {"annotations": {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}},
    "not to be disrupted": {"annotations": {"karpenter.sh/do-not-disrupt": "true"}},
    "within a minimum run time": {"vision": team("vision", 24, annotations={"berth.dev/min-run-time": "2h"})},
    "a queue within its guarantee": {"vision": team("vision", 24), "per_node": (6, 6, 6, 6)},
}


@pytest.mark.sampled
@pytest.mark.parametrize("options", SPARED.values(), ids=SPARED)
def test_these_pods_are_never_relocated(options):
    world = ask(scattered(**options), for_s=1000)
    assert (runs(world, "train"), evicted(world)) == (0, {})


def test_covered_gangs_are_never_relocated():
    world = world_with(team("vision", 8), team("speech", 8))

    def gangs(number, _used):
        return [workload("vision", f"sweep{number}", 2, minimum=2, podFailurePolicy=IGNORES_EVICTIONS)]

    scatter(world, (2, 2, 2, 2), gangs)
    world.apply(workload("vision", "small", pod={"nodeSelector": {HOSTNAME: "n0"}}))
    advance(world, 10)
    assert evicted(ask(world)) == {}


def test_pods_under_a_disruption_budget_stay_and_another_node_is_chosen():
    budget = merge_patch(a_budget("sweep3", maxUnavailable=7), {"metadata": {"namespace": "vision"}})
    world = scattered(budget, per_node=(7, 7, 7, 7))
    assert evicted(ask(world)) == {"sweep2": 7}


def test_a_pod_is_not_evicted_if_its_replacement_would_fit_nowhere():
    world = world_with(team("vision", 24), team("speech", 8))

    def pinned(number, used):
        return [workload("vision", f"sweep{number}", used, pod={"nodeSelector": {HOSTNAME: f"n{number}"}})]

    assert evicted(ask(scatter(world, (7, 7, 7, 7), pinned))) == {}


def test_a_pod_that_outranks_every_evicted_borrower_stays():
    urgent = an_object("scheduling.k8s.io/v1", "PriorityClass", "urgent", value=1000)
    world = world_with(team("vision", 24), team("speech", 8), urgent)

    def mixed(number, _used):
        return [
            workload("vision", f"sweep{number}", 6, pod={"priorityClassName": "urgent"}),
            workload("vision", f"low{number}"),
        ]

    assert evicted(ask(scatter(world, (7, 7, 7, 7), mixed))) == {}


def test_further_borrowers_make_room_for_the_replacements():
    world = world_with(team("vision", 23), team("speech", 8), team("third", 1))

    def mixed(number, _used):
        return [workload("vision", f"sweep{number}", 6), workload("third", f"other{number}", 2)]

    ask(scatter(world, (8, 8, 8, 8), mixed), for_s=3600)
    others = [f"other{number}" for number in range(4)]
    assert (runs(world, "train"), runs(world, *SWEEPS), runs(world, *others)) == (1, 23, 1)
    assert evicted(world).total() == 6 + 7


def test_a_replacement_starts_although_its_own_reservation_fills_the_limit():
    world = world_with(team("vision", 13, capability=14), team("speech", 8), gpu_node("spare", 0))

    def mixed(number, _used):
        return [workload("vision", f"sweep{number}", 1, 4), *([workload("vision", "small", 2)] if number == 2 else [])]

    ask(scatter(world, (4, 4, 6), mixed), for_s=1200)
    assert (runs(world, "train"), runs(world, *SWEEPS)) == (1, 3)


def test_a_job_relocates_pods_and_evicts_a_repelling_borrower_in_one_plan():
    world = scattered()
    term = {
        "topologyKey": "example.com/rack",
        "labelSelector": {"matchLabels": {"app": "train"}},
        "namespaces": ["speech"],
    }
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    world.apply(workload("vision", "alone", 4, gpus=0, pod={"affinity": apart}))
    ask(advance(world, 10))
    assert (runs(world, "train"), runs(world, *SWEEPS), evicted(world)) == (1, 24, {"sweep3": 7, "alone": 4})


@pytest.mark.parametrize(("mode", "victims"), [("ReadWriteOnce", 0), ("ReadWriteMany", 7)])
def test_pods_that_share_a_volume_move_only_if_many_nodes_can_attach_it(mode, victims):
    def with_volume(number, used):
        name = f"data{number}"
        storage = {"accessModes": [mode], "storageClassName": ""}
        source = {"capacity": {"storage": "1Gi"}, "nfs": {"server": "storage", "path": "/"}}
        bound = {"claimRef": {"namespace": "vision", "name": name}, **source, **storage}
        claim = {"volumeName": name, "resources": {"requests": {"storage": "1Gi"}}, **storage}
        metadata = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        return [
            an_object("v1", "PersistentVolume", name, spec=bound),
            an_object("v1", "PersistentVolumeClaim", name, namespace="vision", metadata=metadata, spec=claim),
            workload("vision", f"sweep{number}", used, pod={"volumes": volumes}),
        ]

    world = scatter(world_with(team("vision", 24), team("speech", 8)), (7, 7, 7, 7), with_volume)
    assert (runs(world, *SWEEPS), evicted(ask(world)).total()) == (28, victims)


def test_a_place_is_released_if_no_replacement_comes():
    world = scattered(team("third", 0), kind="Job", podFailurePolicy=IGNORES_EVICTIONS)
    ask(world, for_s=601)
    world.delete(world.get("Job", "vision", "sweep3"))
    world.apply(workload("third", "filler", 3))
    advance(world, 600)
    assert runs(world, "filler") == 0
    (pod,) = [each for each in world.waiting() if each.metadata.namespace == "third"][:1]
    assert "Resources are reserved for the replacement of the evicted pod" in pod.status.conditions[0].message
    advance(world, 120)
    assert runs(world, "filler") == 3
