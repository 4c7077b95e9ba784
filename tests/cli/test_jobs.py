"""`berth jobs`: rows, causes, the mark of reclaim, and narrow rights."""

import json
import random
from contextlib import nullcontext
from pathlib import Path

import pytest
from testkit.effort import cases
from testkit.fakes.listing_api import ListingApi
from testkit.live.quotas import GPU, a_gpu_node
from testkit.worlds import a_workload, ended

from berth.api.json_objects import merge_patch
from berth.cli.jobs import jobs
from berth.testing import an_object

CONFIG = Path(__file__).parents[2] / "examples" / "gpus" / "scheduler.yaml"


def queue(name, **fields):
    annotations = fields.pop("annotations", {})
    spec = {key: {GPU: str(value)} if key in ("deserved", "capability") else value for key, value in fields.items()}
    return an_object("scheduling.volcano.sh/v1beta1", "Queue", name, metadata={"annotations": annotations}, spec=spec)


def job(team, name, pods=1, gpus=1, minimum=None, **pod):
    container = {"name": "main", "image": "main:1", "resources": {"limits": {GPU: str(gpus)}}}
    spec = {"containers": [container], "schedulerName": "volcano", **pod}
    in_queue = {"annotations": {"scheduling.volcano.sh/queue-name": team}}
    meta = {"namespace": team, "annotations": {"scheduling.volcano.sh/group-min-member": str(minimum or pods)}}
    made = a_workload("Job", name, pod=spec, parallelism=pods, completions=pods)
    return merge_patch(made, {"metadata": meta, "spec": {"template": {"metadata": in_queue}}})


def played(*manifests):
    world = ended(config=CONFIG)
    for each in manifests:
        world.apply(each)
        world.run(100)
    return world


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


def test_a_row_has_owner_queue_members_gpus_and_state(listed):
    world = played(*FULL, job("a", "next", 2))
    rows = [line.split() for line in listed(world, "-A").splitlines()[:4]]
    assert [" ".join(row[:5] + row[7:]) for row in rows[1:]] == [
        f"a job/next a 0/2 2 waits: too little free {GPU}",
        "a job/owned a 4/4 4 runs *",  # it is as large as the borrowed one, so it may go in its place
        "a job/borrowed a 2/2 4 borrows *",
    ]
    assert "There are no jobs" in listed(world, "-n", "b")
    assert list(listed(world, "--queue=b", "-ojson")) == []
    assert len(listed(world, "--queue=a", "-ojson")) == 3
    assert "--queue: want" in listed(world, "--queue=c", code=1)


CAUSES = {
    "larger than any node": job("b", "j", 1, 9),
    "queue at its limit": job("b", "j", 7),
    "queue refuses it": job("c", "j"),
    "lacks 1 of 3 members": job("b", "j", 2, minimum=3),
    "held by a gate": job("b", "j", schedulingGates=[{"name": "example.com/wait"}]),
    "no suitable node": job("b", "j", nodeSelector={"pool": "none"}),
}


@pytest.mark.parametrize("cause", CAUSES)
def test_a_wait_has_its_cause(listed, cause):
    assert listed(played(NODE, *TEAMS, CAUSES[cause]), "-A", "-ojson")["job/j"]["cause"] == cause


SAFE = {
    "its queue keeps what it borrows": (queue("a", deserved=4, reclaimable=False), TEAMS[1]),
    "its minimum run time lasts": (queue("a", deserved=4, annotations={"berth.dev/min-run-time": "10h"}), TEAMS[1]),
    "no other queue has a guarantee": (TEAMS[0], queue("b")),
}


@pytest.mark.parametrize("queues", SAFE.values(), ids=SAFE)
def test_a_borrower_is_not_marked_if(listed, queues):
    borrower = listed(played(NODE, *queues, *FULL[3:]), "-A", "-ojson")["job/borrowed"]
    assert (len(borrower["borrowed"]), "reclaimable" in borrower) == (2, False)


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


def test_with_the_rights_for_one_namespace_it_shows_that_one_and_says_what_is_unknown(monkeypatch, capsys):
    moved = {"metadata": {"namespace": "default"}}
    world = played(NODE, *TEAMS, merge_patch(job("a", "runs", 8), moved), merge_patch(job("a", "waits", 2), moved))
    api = ListingApi(world.snapshot().objects, refused=("nodes", "queues"), local=("pods",))
    for module in ("source_options", "own_namespace"):
        monkeypatch.setattr(f"berth.cli.{module}.open_session", lambda _: nullcontext(api))
    assert jobs(["-A", "--no-leader", "-n", "default"]) == 0
    answer = capsys.readouterr().out
    assert f"waits: too little free {GPU}" in answer
    assert "job/runs" in answer
    assert "it is unknown which queue a job is in" in answer
