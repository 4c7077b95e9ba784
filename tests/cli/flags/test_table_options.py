"""``--column`` reads priorities and checkpoint intervals from a table of jobs."""

import json

import pytest
from testkit.live.quotas import a_gpu_node
from testkit.simulations import printed, run_of, simulated, waits

from berth.cli.commands.size import size
from berth.simulated.worlds.time_annotations import CHECKPOINTS_EVERY, annotated_s
from berth.tools.records.input_budget import InputBudget
from berth.tools.remedies.edits import pod_spec
from berth.tools.sources.files import joined, read_source

NODE = a_gpu_node("n", 4)
BOTH = "--column priority=Priority --column checkpoint=save"
TWO_GANGS = "name,arrival,run time,members,gpu,Priority,save\nlow,0,10h,2,2,-5,2h\nhigh,5h,1h,2,2,7,\n"
SACCT = "JobID|Submit|Start|Elapsed|AllocTRES|Priority|Comment\n"
SACCT_ROW = "1|2026-03-02T08:00:00|2026-03-02T08:00:00|01:00:00|cpu=2,node=2|{}|{}\n"


@pytest.fixture
def table(tmp_path):
    def write(text, name="jobs.csv"):
        (tmp_path / name).write_text(text)
        return tmp_path / name

    return write


def with_cells(title, *cells):
    return f"arrival;run time;members;cpu;{title}\n" + "".join(f"0;1h;2;1;{cell}\n" for cell in cells)


def read(*paths, **columns):
    return joined([read_source(str(path), "default", "", InputBudget(), columns=columns) for path in paths])


def priorities(snapshot):
    found = {
        kind: [pod_spec(obj).get("priority") for obj in snapshot.objects if obj["kind"] == kind]
        for kind in ("Job", "PodGroup")
    }
    assert found["Job"] == found["PodGroup"]
    return found["Job"]


def intervals_s(snapshot):
    return [annotated_s(CHECKPOINTS_EVERY, obj) for obj in snapshot.objects if obj["kind"] == "Job"]


def test_a_gang_preempts_another_which_resumes_from_its_checkpoint(table):
    run = run_of(f"{table(TWO_GANGS)} {BOTH}", NODE)
    destroyed_h = next(each.destroyed_hours for each in run.over_time.resources if "gpu" in each.resource)
    assert (len(run.preempted), waits(run), destroyed_h) == (2, {}, 4)
    assert run.elapsed_s == pytest.approx(12 * 3600, abs=60)


def test_the_columns_are_ignored_without_the_flag(table):
    result = simulated(str(table(TWO_GANGS)), NODE)
    assert not result.runs[0].preempted
    assert any(each.endswith("unknown columns are ignored: Priority, save.") for each in result.notes)
    assert priorities(read(table(SACCT + SACCT_ROW.format(5, "1h")))) == [None]


def test_set_changes_the_priority_of_a_gang(table):
    run = run_of(f"{table(TWO_GANGS)} --set job/high:priority=100", NODE)
    assert (len(run.preempted), waits(run)) == (2, {})


@pytest.mark.slow
def test_size_reads_the_columns(table, capsys):
    assert size([str(table(TWO_GANGS)), *BOTH.split(), "--node=cpu=8,memory=8Gi,nvidia.com/gpu=4", "-ojson"]) == 0
    assert json.loads(capsys.readouterr().out)["nodes"] == 2


def test_a_priority_may_be_negative_grouped_or_empty(table):
    snapshot = read(
        table(with_cells("prio", "-3", "\u22124", "+5", "1 000", "7.0", "1e+05", "0", "", "-")), priority="PRIO"
    )
    assert priorities(snapshot) == [-3, -4, 5, 1000, 7, 100_000, 0, None, None]
    assert [each.rpartition(": ")[2] for each in snapshot.notes] == [
        "prio counts as the default priority for 2 jobs without a value (line 9 and line 10)."
    ]


@pytest.mark.parametrize(
    ("cells", "expected"),
    [
        pytest.param(("1,000", "20,000"), [1000, 20_000], id="commas group the digits"),
        pytest.param(("1.500", "-2.000", "7"), [1500, -2000, 7], id="points group the digits"),
        pytest.param(("1,000", "7,0"), [1, 7], id="another cell shows a decimal comma"),
        pytest.param(("1.000", "0.000"), [1, 0], id="another cell shows a decimal point"),
    ],
)
def test_a_priority_is_a_whole_number_unless_the_table_shows_decimals(table, cells, expected):
    assert priorities(read(table(with_cells("p", *cells)), priority="p")) == expected


@pytest.mark.parametrize(
    ("title", "has_note"),
    [("Priority (1=highest)", True), ("prio (lower wins)", True), ("Rank", True), ("nice", True), ("Priority", False)],
)
def test_a_title_that_suggests_an_order_gets_a_note_and_the_same_priorities(table, title, has_note):
    snapshot = read(table(with_cells(title, 1, 2)), priority=title)
    assert priorities(snapshot) == [1, 2]
    assert any("a larger number counts as a higher priority" in each for each in snapshot.notes) == has_note


def test_large_priorities_keep_their_order_across_tables(table):
    sacct = table(SACCT + SACCT_ROW.format(2**32 - 1, "") + SACCT_ROW.format(50, ""), "sacct.txt")
    snapshot = read(sacct, table(with_cells("Priority", 2**31, 10**9, 2**32 - 1)), priority="Priority")
    assert priorities(snapshot) == [10**9, 50, 10**9 - 1, 10**9 - 2, 10**9]
    assert any("reserved for system pods" in each for each in snapshot.notes)


@pytest.mark.parametrize("named", ["save every", "Save_Every (min)"])
def test_an_interval_is_spelled_like_a_run_time(table, named):
    path = table(with_cells("Save_Every (min)", "30", "1,5 h", "0:10:00", "0", "", "n/a"))
    assert intervals_s(read(path, checkpoint=named)) == [1800, 5400, 600, None, None, None]


def test_an_interval_of_sacct_may_be_spelled_like_elapsed(table):
    rows = "".join(SACCT_ROW.format(1, each) for each in ("30:00", "1-00:00:00", "2h", ""))
    assert intervals_s(read(table(SACCT + rows), checkpoint="comment")) == [1800, 86400, 7200, None]


def test_a_named_column_keeps_its_usual_meaning(table):
    snapshot = read(table(with_cells("note", "x")), priority="members")
    assert (priorities(snapshot), snapshot.objects[1]["spec"]["parallelism"]) == ([2], 2)


RANGE = "want a whole number from -2147483648 to 4294967295"
ERRORS = {
    "a word": (with_cells("p", "high"), "priority=p", f"jobs.csv:2: column 5 (p): {RANGE}, got 'high'"),
    "a fraction": (with_cells("p", "0.5"), "priority=p", f"{RANGE}, got '0.5'"),
    "too large": (with_cells("p", 2**32), "priority=p", f"{RANGE}, got '4294967296'"),
    "too small": (with_cells("p", -(2**31) - 1), "priority=p", f"{RANGE}, got '-2147483649'"),
    "rounded": (with_cells("p", "4.29E+09"), "priority=p", "want all digits"),
    "in sacct": (SACCT + SACCT_ROW.format("x", ""), "priority=Priority", f":2: column 6 (Priority): {RANGE}, got 'x'"),
    "no unit": (
        with_cells("c", 30),
        "checkpoint=c",
        "want a unit, in the cell as in 90s, or in the header as in c (s)",
    ),
    "a negative interval": (with_cells("c", "-1h"), "checkpoint=c", "jobs.csv:2: column 5 (c): want a duration"),
    "a missing column": (
        with_cells("p", 1),
        "priority=q",
        "jobs.csv:1: --column priority=q: want a column of that title, got the columns arrival, run time, members,",
    ),
    "a column that sacct lacks": (SACCT + SACCT_ROW.format(1, ""), "priority=QOS", "got the columns JobID, Submit,"),
    "two columns": (with_cells("p;p", "1;2"), "priority=p", "want one column of that title, got the columns 5 and 6"),
    "two titles": (with_cells("p", 1), "priority=p --column priority=q", "want one title, got 'p' and 'q'"),
    "no table": (json.dumps(NODE), "priority=p", "--column: want a table of jobs"),
}


@pytest.mark.parametrize("case", ERRORS)
def test_bad_input_is_named(table, capsys, case):
    text, flags, error = ERRORS[case]
    printed(f"{table(text)} --column {flags}", NODE, code=1)
    assert error in capsys.readouterr().err


@pytest.mark.parametrize("value", ["priority", "priority=", "team=Account"])
def test_a_bad_flag_is_named(capsys, value):
    with pytest.raises(SystemExit):
        printed(f"example --column {value}")
    assert f"want priority=TITLE or checkpoint=TITLE, got '{value}'" in capsys.readouterr().err
