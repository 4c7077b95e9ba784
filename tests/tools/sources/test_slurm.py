"""The output of Slurm's `sacct`, in the forms that it prints."""

import pytest

from berth.simulated.worlds.snapshot import InputError
from berth.simulated.worlds.time_annotations import RUNS_FOR, annotated_s
from berth.tools.sources.files import read_files

PARSABLE = """JobID|JobName|Account|Partition|Submit|Start|End|State|AllocTRES
7|train|vision|gpu|2026-05-13T06:00:00|2026-05-13T06:10:00|2026-05-14T08:10:00|COMPLETED|billing=64,cpu=64,gres/gpu:a100=16,gres/gpu=16,mem=512G,node=2
7.batch|batch|vision||2026-05-13T06:10:00|2026-05-13T06:10:00|2026-05-14T08:10:00|COMPLETED|cpu=32,gres/gpu=8,mem=256G,node=1
8|waits|vision|gpu|2026-05-13T07:00:00|Unknown|Unknown|PENDING|
9|runs|vision|gpu|2026-05-13T07:00:00|2026-05-13T07:00:00|Unknown|RUNNING|cpu=1,mem=1G,node=1
"""
ALIGNED = """JobID           JobName    Account              Submit    Elapsed      NCPUS   NNodes     ReqMem
------------ ---------- ---------- ------------------- ---------- ---------- -------- ----------
7                 train     vision 2026-05-13T06:00:00 1-02:00:00         64        2 {:>10}
7.extern         extern     vision 2026-05-13T06:10:00 1-02:00:00         64        2
"""
REQUESTS = {"cpu": "32000m", "memory": "262144Mi"}


@pytest.fixture
def read(tmp_path):
    def run(text):
        (tmp_path / "jobs.txt").write_bytes(text.encode())
        return read_files([str(tmp_path / "jobs.txt")], "default")

    return run


def the_job(snapshot):
    (job,) = (each for each in snapshot.objects if each["kind"] == "Job")
    requests = job["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]
    return job["metadata"]["namespace"], job["spec"]["parallelism"], annotated_s(RUNS_FOR, job), requests


@pytest.mark.parametrize(
    "text",
    [PARSABLE, PARSABLE.replace("\n", "|\n"), "\ufeff" + PARSABLE.replace("\n", "\r\n")],
    ids=["-P", "-p", "saved"],
)
def test_each_node_becomes_a_member_and_steps_and_unfinished_jobs_are_left_out(read, text):
    snapshot = read(text)
    assert the_job(snapshot) == ("vision", 2, 26 * 3600, REQUESTS | {"nvidia.com/gpu": "8"})
    assert any("left out 2 jobs without a start or an end (line 4 and line 5)" in each for each in snapshot.notes)


@pytest.mark.parametrize(
    ("title", "text", "gpus"),
    [
        ("ReqGRES", "gpu:2", "2"),
        ("ReqGRES", "gpu:v100:2,nic:1", "2"),
        ("ReqGRES", "gpu", "1"),
        ("AllocGRES", "gpu:8", "4"),
    ],
)
def test_an_old_slurm_gives_requested_gpus_for_each_node_and_allocated_ones_for_the_job(read, title, text, gpus):
    snapshot = read(f"Submit|Elapsed|NCPUS|NNodes|{title}\n2026-05-13T06:00:00|10:00|64|2|{text}\n")
    assert the_job(snapshot)[3]["nvidia.com/gpu"] == gpus


@pytest.mark.parametrize("memory", ["512G", "256Gn", "8192Mc", "524288"])
def test_memory_may_be_given_for_the_job_for_each_node_or_for_each_cpu(read, memory):
    assert the_job(read(ALIGNED.format(memory))) == ("vision", 2, 26 * 3600, REQUESTS)


EXPORT = "user,submit,elapsed,alloccpus,reqmem\nann,2026-05-13T06:00:00Z,{},2,{}\n"


@pytest.mark.parametrize(
    ("elapsed", "memory", "run_s", "mib"),
    [
        ("4s", "8022.0MB", 4, 8022),
        ("1h 30m", "1.5 GB", 5400, 1536),
        ("2 days 01:00:00", "16GiB", 49 * 3600, 16384),
        ("1.500s", "7.812GB", 1.5, 8000),
        ("PT90S", "4g", 90, 4096),
        ("0.5s", "2048kb", 0.5, 2),
    ],
)
def test_an_export_may_have_ordinary_units(read, elapsed, memory, run_s, mib):
    job = the_job(read(EXPORT.format(elapsed, memory)))
    assert job == ("default", 1, run_s, {"cpu": "2000m", "memory": f"{mib}Mi"})


@pytest.mark.parametrize(("elapsed", "memory"), [("86.400 s", "62.50G"), ("86.400", "4G"), ("1h", "86.400 MB")])
def test_a_point_may_group_digits_in_an_export_with_semicolons(read, elapsed, memory):
    with pytest.raises(InputError, match=r"may separate thousands.*86\.400"):
        read(EXPORT.replace(",", ";").format(elapsed, memory))


def test_a_sheet_may_have_empty_rows_and_the_decimals_of_sacct(read):
    job = the_job(read(EXPORT.replace(",", ";").format("1.5s", "7.812G") + ";;;;\n"))
    assert job == ("default", 1, 1.5, {"cpu": "2000m", "memory": "8000Mi"})


@pytest.mark.parametrize(
    ("elapsed", "memory", "message"),
    [
        ("4 weeks", "1G", r"column 3 \(elapsed\): want a time such as .*, got '4 weeks'"),
        ("4s", "8 pages", r"column 5 \(reqmem\): want an amount .*, got '8 pages'"),
        ("4s", '"8,022MB"', r"column 5 \(reqmem\): want a number with one reading"),
    ],
)
def test_an_unknown_unit_or_an_ambiguous_number_is_rejected(read, elapsed, memory, message):
    with pytest.raises(InputError, match=f"jobs.txt:2: {message}"):
        read(EXPORT.format(elapsed, memory))


def test_a_value_that_sacct_has_cut_is_rejected(read):
    with pytest.raises(InputError, match=r"jobs.txt:2: column 9 \(AllocTRES\): want the whole value"):
        read(PARSABLE.replace("mem=512G,node=2", "me+"))


@pytest.mark.parametrize("comment", ["# sized by NCPUS", "# |JobID|Submit|Elapsed|AllocTRES", "# a, End, ReqCPUS"])
def test_manifests_stay_manifests_whatever_their_comment_says(read, comment):
    snapshot = read(f"{comment}\napiVersion: v1\nkind: Node\nmetadata: {{name: n1}}\n")
    assert [obj["kind"] for obj in snapshot.objects] == ["Node"]


@pytest.mark.parametrize(
    "header", ["arrival,duration,mem,ncpus", "Submit,Elapsed,mem,NCPUS", "From JobID,End,NCPUS\narrival,duration,mem,x"]
)
def test_a_valid_table_stays_one_despite_titles_of_sacct(read, header):
    assert the_job(read(f"{header}\n0s,1:00:00,1Gi,16\n")) == ("default", 1, 3600, {"memory": "1Gi"})


@pytest.mark.parametrize(
    ("text", "message"),
    [
        pytest.param("# by NCPUS\nkind: [\n", "not valid YAML", id="broken YAML names NCPUS"),
        pytest.param("arrival,duration,mem,ncpus\n0s,soon,1Gi,1\n", "want a duration", id="a broken table has ncpus"),
        pytest.param(
            PARSABLE.replace("End", "Other"), ":1: .* lacks End; run sacct .*--starttime", id="sacct lacks the end"
        ),
        pytest.param(PARSABLE.replace("train", "x" * 200_000), ":2: want a row as sacct", id="a cell is huge"),
    ],
)
def test_an_error_is_that_of_the_format_that_was_meant(read, text, message):
    with pytest.raises(InputError, match=message):
        read(text)


HEADER = "JobID|JobName|Submit|Start|End|NCPUS\n"


def row(job_id="1", name="fit", start="02:00", end="03:00", cpus="4"):
    return f"{job_id}|{name}|2026-10-25T{start}:00|2026-10-25T{start}:00|2026-10-25T{end}:00|{cpus}\n"


@pytest.mark.parametrize("title", ["JobID", "Other"], ids=["the IDs are cut", "there are no IDs"])
@pytest.mark.parametrize("steps", [(), ("batch",), ("batch", "extern", "python", "python")])
def test_steps_without_an_id_are_no_jobs(read, title, steps):
    rows = (row("41234567_10+", name) for name in ("a", *steps, "b", *steps))
    snapshot = read(HEADER.replace("JobID", title) + "".join(rows))
    assert [obj["metadata"]["name"] for obj in snapshot.objects] == ["a", "b"]
    assert "--allocations" in snapshot.notes[0]


def test_a_job_with_an_id_may_have_the_name_of_a_step(read):
    assert len(read(HEADER + row() + row("2", "batch")).objects) == 2


@pytest.mark.parametrize("odd", [row(name="a | b"), row(end="01:10"), row(end="99:99"), row(cpus="many"), "2|cut\n"])
def test_an_odd_row_is_left_out_with_a_note_unless_most_are_odd(read, odd):
    snapshot = read(HEADER + row() + odd)
    assert the_job(snapshot)[2] == 3600
    assert any("Left out 1 row" in note and "jobs.txt:3" in note for note in snapshot.notes)
    with pytest.raises(InputError, match=r"jobs\.txt:3"):
        read(HEADER + row() + odd + odd)


@pytest.mark.parametrize("end", ["01:20", "03:20"])
def test_elapsed_counts_when_the_clocks_change(read, end):
    assert the_job(read(f"Elapsed|{HEADER}00:20:00|{row(end=end)}"))[2] == 1200


def test_the_default_columns_are_rejected_with_the_right_command(read):
    with pytest.raises(InputError, match="lacks Submit, Start and End; run sacct"):
        read("JobID|JobName|AllocCPUS|State\n1|a|4|RUNNING\n2|b|2|COMPLETED\n")


def test_steps_with_a_cut_off_id_and_the_submit_time_of_their_job_are_no_jobs(read):
    times = "2026-05-04T07:00:00|2026-05-04T07:02:00|2026-05-04T09:02:00"
    rows = (f"71234567_10+|{name}|{times}|8" for name in ("fold", "batch", "extern", "python", "fold", "batch"))
    snapshot = read("\n".join(("JobID|JobName|Submit|Start|End|AllocCPUS", *rows)))
    assert sum(each["kind"] == "Job" for each in snapshot.objects) == 2


@pytest.mark.parametrize("steps", [(), ("batch", "extern")])
@pytest.mark.parametrize("name", ["batch", "shell"])
def test_jobs_that_start_together_are_distinguished_from_steps_by_their_own_submit_time(read, steps, name):
    minutes = [("first", 0), *((step, 0) for step in steps), (name, 1), ("last", 2)]
    rows = (f"{job}|2026-05-04T07:0{minute}:00|2026-05-04T08:00:00|2026-05-04T09:00:00|8" for job, minute in minutes)
    snapshot = read("\n".join(("JobName|Submit|Start|End|AllocCPUS", *rows)))
    assert [obj["metadata"]["name"] for obj in snapshot.objects] == ["first", name, "last"]


def test_the_tasks_of_an_array_are_jobs_also_without_their_steps(read):
    rows = (
        f"7123_10+|{name}|2026-05-04T07:00:00|2026-05-04T07:02:00|2026-05-04T09:02:00|8" for name in ("a", "batch", "a")
    )
    snapshot = read("\n".join(("JobID|JobName|Submit|Start|End|AllocCPUS", *rows)))
    assert sum(each["kind"] == "Job" for each in snapshot.objects) == 2


def test_quotes_around_a_whole_cell_are_dropped(read):
    assert the_job(read(PARSABLE.replace("billing", '"billing').replace("node=2", 'node=2"'))) == the_job(
        read(PARSABLE)
    )


@pytest.mark.parametrize("name", ['"lr', 'lr"', '"a|b"'])
def test_a_quote_in_a_name_loses_no_row(read, name):
    assert the_job(read(PARSABLE.replace("train", name))) == the_job(read(PARSABLE))
