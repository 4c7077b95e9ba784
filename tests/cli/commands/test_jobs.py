"""`berth jobs`: rows, causes, the mark of reclaim, and narrow rights."""

import json
import random
from contextlib import nullcontext

import pytest
from testkit.effort import cases
from testkit.fakes.listing_api import ListingApi
from testkit.gpu_teams import CONFIG, end, job, played, queue, running, short_gang
from testkit.live.quotas import a_gpu_node
from testkit.views import dump_of
from testkit.worlds import a_workload, ended

from berth.api.json_objects import merge_patch
from berth.cli.commands.dump import dump
from berth.cli.commands.jobs import jobs
from berth.tools.explain.batch.jobs import gpus_among
from berth.tools.explain.batch.queues import describe_queues
from berth.tools.reports.jobs_text import jobs_text
from berth.tools.reports.queues_text import queues_text
from berth.tools.simulate.world_jobs import jobs_in_copy


@pytest.fixture
def listed(tmp_path, capsys):
    def run(world, *flags, code=0):
        (tmp_path / "c.json").write_text(json.dumps(world.snapshot().objects))
        assert jobs([str(tmp_path / "c.json"), f"--config={CONFIG}", *flags]) == code
        out, err = capsys.readouterr()
        return {each["name"]: each for each in json.loads(out)["jobs"]} if "-ojson" in flags else out + err

    return run


NODE = a_gpu_node("n", 8)
TEAMS = queue("a", deserved=4), queue("b", deserved=4, capability=6)
FULL = NODE, *TEAMS, job("a", "owned", 4), job("a", "borrowed", 2, 2)


@pytest.mark.slow
def test_a_row_has_owner_queue_members_gpus_and_state(listed):
    world = played(*FULL, job("a", "next", 2))
    rows = [line.split() for line in listed(world, "-A").splitlines()[:4]]
    assert [" ".join(row[:6] + row[8:]) for row in rows[1:]] == [
        "a job/next a 1 0/2 2 waits: nodes are reserved for it",
        "a job/owned a - 4/4 4 runs *",  # it is as large as the borrowed one, so it may go in its place
        "a job/borrowed a - 2/2 4 runs and borrows *",
    ]
    assert "There are no jobs" in listed(world, "-n", "b")
    assert list(listed(world, "--queue=b", "-ojson")) == []
    assert len(listed(world, "--queue=a", "-ojson")) == 3
    assert "--queue: want" in listed(world, "--queue=c", code=1)


@pytest.mark.slow
def test_a_gang_that_has_lost_a_member_is_below_its_minimum(listed):
    world = short_gang()
    assert listed(world, "-A", "-ojson")["job/train"]["missing"] == 1
    row = listed(world, "-A").splitlines()[1]
    assert " 3/4 " in row
    assert row.endswith("gang lacks 1 pod")
    world.run(1)
    row = listed(world, "-A").splitlines()[1]
    assert " 3/4 " in row
    assert "gang lacks 1 pod, waits: " in row


def test_a_gang_with_a_succeeded_member_runs(listed):
    world = played(NODE, *TEAMS, job("a", "train", 4))
    end(world, running(world, "train")[0], "Succeeded")
    assert listed(world, "-A").splitlines()[1].endswith("runs")


CAUSES = {
    "larger than any node": job("b", "j", 1, 9),
    "would exceed its queue's limit": job("b", "j", 7),
    "rejected by its queue": job("c", "j"),
    "lacks 1 of 3 members": job("b", "j", 2, minimum=3),
    "held by a gate": job("b", "j", schedulingGates=[{"name": "example.com/wait"}]),
    "no suitable node": job("b", "j", nodeSelector={"pool": "none"}),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("cause", CAUSES)
def test_a_wait_has_its_cause(listed, cause):
    assert listed(played(NODE, *TEAMS, CAUSES[cause]), "-A", "-ojson")["job/j"]["cause"] == cause


SAFE = {
    "its queue keeps what it borrows": (queue("a", deserved=4, reclaimable=False), TEAMS[1]),
    "its minimum run time lasts": (queue("a", deserved=4, annotations={"berth.dev/min-run-time": "10h"}), TEAMS[1]),
    "no other queue has a guarantee": (TEAMS[0], queue("b")),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("queues", SAFE.values(), ids=SAFE)
def test_a_borrower_is_not_marked_if(listed, queues):
    borrower = listed(played(NODE, *queues, *FULL[3:]), "-A", "-ojson")["job/borrowed"]
    assert (len(borrower["borrowed"]), "reclaimable" in borrower) == (2, False)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(cases(16)))
def test_reclaim_evicts_only_marked_pods(listed, seed):
    chance = random.Random(seed)
    of_a = chance.randint(0, 3)
    of_c = chance.randint(0, 3 - of_a)  # b can reclaim its 5 GPUs only if all guarantees fit the node's 8
    teams = queue("a", deserved=of_a), queue("b", deserved=5), queue("c", deserved=of_c)
    others = [job(chance.choice("ac"), f"j{number}", chance.randint(1, 2), chance.randint(1, 2)) for number in range(7)]
    world = played(NODE, *teams, *others)
    rows = listed(world, "-A", "-ojson").values()
    marked = {f"{row['namespace']}/{name}" for row in rows for name in row.get("reclaimable", ())}
    before = len(world.history)
    world.apply(job("b", "owner", 5))
    world.run(100)
    victims = {each.pod for each in world.history[before:] if each.what == "preempted"}
    assert victims
    assert victims <= marked


@pytest.mark.slow
def test_with_the_rights_for_one_namespace_it_shows_that_one_and_says_what_is_unknown(monkeypatch, capsys):
    moved = {"metadata": {"namespace": "default"}}
    world = played(NODE, *TEAMS, merge_patch(job("a", "runs", 8), moved), merge_patch(job("a", "waits", 2), moved))
    api = ListingApi(world.snapshot().objects, refused=("nodes", "queues"), local=("pods",))
    monkeypatch.setattr("berth.tools.sources.connection.Connection.session", lambda _: nullcontext(api))
    assert jobs(["-A", "--no-leader", "-n", "default"]) == 0
    answer = capsys.readouterr().out
    assert "waits: nodes are reserved for it" in answer
    assert "job/runs" in answer
    assert "position" not in answer.splitlines()[0]
    assert "it is unknown which queue a job is in" in answer


def test_a_suspended_job_is_listed_as_waiting(listed):
    held = {"metadata": {"labels": {"kueue.x-k8s.io/queue-name": "q"}}, "spec": {"suspend": True}}
    world = played(NODE, *TEAMS, job("a", "runs"), merge_patch(job("a", "held", 2, 4), held))
    found = listed(world, "-A", "-ojson")
    assert list(found) == ["job/held", "job/runs"]
    assert [found["job/held"][key] for key in ("cause", "suspended", "gpus", "queue")] == ["held by Kueue", 2, 8, "a"]


def test_only_devices_count_as_gpus():
    assert gpus_among({"gpu.intel.com/i915": 1, "gpu.intel.com/memory.max": 10**9, "nvidia.com/gpumem": 9}) == 1
    assert gpus_among({"example.com/gpu-highmem": 2, "volcano.sh/vgpu-cores": 50, "gpu.intel.com/millicores": 9}) == 2


def test_a_dump_has_the_causes_of_its_source(tmp_path, capsys):
    (tmp_path / "d.jsonl.zst").write_bytes(
        dump_of(ended(a_gpu_node("n", 8), a_workload("Job", "j", cpu="60", parallelism=99)))
    )
    assert jobs([str(tmp_path / "d.jsonl.zst"), "-A"]) == 0
    assert "waits: too little free CPU" in capsys.readouterr().out


def test_gangs_stay_whole_without_a_configuration(tmp_path, capsys):
    (tmp_path / "c.json").write_text(json.dumps(played(NODE, *TEAMS, job("a", "train", 2)).snapshot().objects))
    assert jobs([str(tmp_path / "c.json"), "-A", "-ojson"]) == 0
    assert [each["minimum"] for each in json.loads(capsys.readouterr().out)["jobs"]] == [2]


def test_a_dump_without_a_configuration_keeps_the_queues(tmp_path, capsys):
    world = played(NODE, queue("a", deserved=8, capability=4), job("a", "tune", 1, 4), job("a", "train", 1, 2))
    (tmp_path / "c.json").write_text(json.dumps(world.snapshot().objects))
    assert dump([str(tmp_path / "c.json"), "-o", str(tmp_path / "dump")]) == 0
    assert jobs([str(tmp_path / "dump"), "-A"]) == 0
    assert "waits: would exceed its queue's limit" in capsys.readouterr().out


def test_a_long_name_breaks_only_its_own_row():
    world = played(NODE, queue("a", deserved=8), job("a", "short"), job("a", "n" * 55))
    rows = jobs_text(jobs_in_copy(world, world.now_s), with_namespaces=True, width=80).partition("\n\n")[0]
    assert ["nnn" in row for row in rows.splitlines() if len(row) > 80] == [True]


def test_jobs_and_queues_fit_80_columns():
    team = "computer-vision"
    names = ("fine-tune-of-the-large-model", "pretraining", "ablation")
    world = played(NODE, queue(team, deserved=8), *map(job, [team] * 3, names, (1, 2, 2), (2, 4, 1), strict=False))
    dry_runs = world.scheduler.dry_runs()
    of_jobs = jobs_text(jobs_in_copy(world, world.now_s), with_namespaces=True, width=80)
    of_queues = queues_text(describe_queues(dry_runs, dry_runs.ranked_queues()), width=80)
    assert "\n  resources are reserved for job/pretraining\n" in of_jobs
    assert "1st: job/pretraining" in of_queues
    assert max(map(len, f"{of_jobs}\n{of_queues}".partition("Note")[0].splitlines())) <= 80
