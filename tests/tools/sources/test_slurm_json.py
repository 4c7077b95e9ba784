"""The output of `sacct --json` gives the same jobs as that of `sacct --parsable2`, in each version's layout."""

import json

import pytest

from berth.api.json_objects import parse_time
from berth.simulated.worlds.input_limits import InputLimits
from berth.simulated.worlds.snapshot import InputError
from berth.tools.records.input_budget import InputBudget
from berth.tools.sources.files import read_source

TEXT = """JobID|JobName|Account|Submit|Start|End|Elapsed|State|Priority|AllocTRES
7|train|vision|D06:00:00|D06:10:00|D08:10:00|02:00:00|COMPLETED|900|cpu=64,gres/gpu:a100=16,gres/gpu=16,mem=512G,node=2
7.batch|batch|vision|D06:10:00|D06:10:00|D08:10:00|02:00:00|COMPLETED||cpu=32,gres/gpu=8,mem=256G,node=1
8_1|sweep|speech|D06:30:00|D06:30:00|D06:31:00|00:01:00|FAILED|50|cpu=1,mem=500M,node=1
8_2|sweep|speech|D06:30:00|D06:40:00|D06:50:00|00:10:00|RESIZING|50|cpu=1,gres/gpu:t4=1,mem=500M,node=1
8_[3-9]|sweep|speech|D06:30:00|Unknown|Unknown|00:00:00|PENDING|50|
11|runs|vision|D07:00:00|D07:00:00|Unknown|03:00:00|RUNNING|50|cpu=1,mem=1G,node=1
12|withdrawn|vision|D07:00:00|None|D07:05:00|00:00:00|CANCELLED by 1000|50|
13|crashes|vision|D07:00:00|D07:00:00|D07:01:00|00:01:00|REQUEUED|50|cpu=1,mem=1G,node=1
""".replace("|D0", "|2026-05-13T0")
LARGE = {"cpu": 64, "mem": 524288, "energy": -2, "node": 2, "gres/gpu:a100": 16, "gres/gpu": 16}
SMALL = {"cpu": 1, "mem": 500, "node": 1}
# The ID, name, account, submission, start, end, elapsed minutes, states, priority and allocated resources.
JOBS = [
    (7, "train", "vision", "06:00", "06:10", "08:10", 120, ["COMPLETED"], 900, LARGE),
    (9, "sweep", "speech", "06:30", "06:30", "06:31", 1, ["FAILED"], 50, SMALL),
    (10, "sweep", "speech", "06:30", "06:40", "06:50", 10, ["PENDING", "RESIZING"], 50, SMALL | {"gres/gpu:t4": 1}),
    (8, "sweep", "speech", "06:30", "", "", 0, ["PENDING"], 50, {}),
    (11, "runs", "vision", "07:00", "07:00", "", 180, ["RUNNING"], 50, SMALL),
    (12, "withdrawn", "vision", "07:00", "", "07:05", 0, ["CANCELLED"], 50, {}),
    (13, "crashes", "vision", "07:00", "07:00", "07:01", 1, ["PENDING", "REQUEUED"], 50, SMALL),
]


def unix_s(clock):
    return int(parse_time(f"2026-05-13T{clock}:00Z").timestamp()) if clock else 0


def tres(counts):
    keys = {key: key.partition("/") for key in counts}
    return [
        {"type": kind, "name": name or None, "id": 1, "count": counts[key]} for key, (kind, _, name) in keys.items()
    ]


def a_job(fields, version="24.05"):
    job_id, name, account, submission, start, end, minutes, states, priority, counts = fields
    is_old = version < "23"
    times = {"submission": submission, "eligible": submission, "start": submission if is_old else start, "end": end}
    return {
        "job_id": job_id,
        "name": name,
        "account": account,
        "priority": priority if is_old else {"set": True, "infinite": False, "number": priority},
        "state": {"current": states if version >= "23.11" else states[-1], "reason": "None"},
        "steps": [{"step": {"name": "batch"}, "tres": {"allocated": tres(SMALL)}}],
        "time": {"elapsed": 60 * minutes, "suspended": 0} | {key: unix_s(each) for key, each in times.items()},
        "tres": {"allocated": tres(counts), "requested": tres({"cpu": 1})},
    }


def output(jobs, **options):
    return json.dumps({"meta": {}, "errors": [], "jobs": jobs}, **options)


@pytest.fixture
def read(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(text, encoding="utf-8", **limits):
        (tmp_path / "jobs").write_text(text, encoding)
        return read_source("jobs", "default", "", InputBudget(InputLimits(**limits)), columns={"priority": "Priority"})

    return run


@pytest.mark.parametrize("version", ["21.08", "23.02", "23.11"])
def test_the_jobs_are_those_of_the_text(read, version):
    snapshot = read(output([a_job(each, version) for each in JOBS]))
    text = read(TEXT)
    assert (snapshot.objects, snapshot.begins_s) == (text.objects, text.begins_s)
    assert [each["metadata"]["name"] for each in snapshot.objects] == ["train", "train", "sweep", "sweep-3"]
    assert "left out 4 jobs without a start or an end (jobs[3], " in snapshot.notes[0]


def test_outputs_may_be_appended_to_each_other_and_saved_as_utf_16(read):
    jobs = list(map(a_job, JOBS))
    text = f"{output(jobs[:2], indent=2)}\n{output(jobs[2:], indent=2)}\n"
    assert read(text, "utf-16").objects == read(TEXT).objects


@pytest.mark.parametrize("form", [lambda each: {"set": True, "infinite": False, "number": each}, float, str])
def test_a_time_may_be_wrapped_or_converted(read, form):
    job = a_job(JOBS[0])
    times = {key: form(each) for key, each in job["time"].items()}
    assert read(output([job | {"time": times}])).objects == read(TEXT).objects[:2]


def test_an_odd_job_is_left_out_with_its_place(read):
    snapshot = read(output([a_job(JOBS[0]), a_job(JOBS[1]) | {"tres": 5}]))
    assert any("jobs:jobs[1]: want the output of sacct --json" in note and "$.tres" in note for note in snapshot.notes)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        pytest.param(output([a_job(JOBS[0])])[:-9], "sacct --json: .*truncated", id="the file is cut off"),
        pytest.param(output([{"job_id": 1}]), r"jobs\[0\]: .* missing required field `time`", id="squeue wrote it"),
        pytest.param('{"errors": [{"description": "No access"}]}', "sacct reports 'No access'", id="sacct has failed"),
        pytest.param(output([a_job(JOBS[4])]), "want a row with a finished job", id="no job has finished"),
    ],
)
def test_an_unusable_output_is_rejected(read, text, message):
    with pytest.raises(InputError, match=message):
        read(text)


def test_each_job_counts_as_one_object_however_many_lines_it_has(read):
    text = output(list(map(a_job, JOBS)), indent=2)
    assert read(text, objects=len(JOBS)).objects
    with pytest.raises(InputError, match="exceeds the limit of 6 objects"):
        read(text, objects=len(JOBS) - 1)


@pytest.mark.parametrize(
    "node",
    [
        '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}}',
        "---\napiVersion: v1\nkind: Node\nmetadata: {name: a}",
    ],
)
def test_manifests_stay_manifests_after_other_json(read, node):
    assert [each["kind"] for each in read(f'{{"errors": []}}\n{node}\n').objects] == ["Node"]
