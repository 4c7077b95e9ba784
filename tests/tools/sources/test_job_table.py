import gzip
import json
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest
from testkit.builders.config import with_profile
from testkit.live.quotas import a_gpu_node, quota_profile
from testkit.simulations import printed, simulated

from berth.api.quantity import parse_quantity
from berth.cli.commands.dump import dump
from berth.simulated.worlds.snapshot import InputError
from berth.simulated.worlds.time_annotations import ARRIVES_AFTER, RUNS_FOR, annotated_s
from berth.testing import an_object
from berth.tools.sources.files import read_files
from berth.tools.sources.job_table import table_snapshot
from berth.tools.sources.table_rows import read_table

GPU = "nvidia.com/gpu"
HOUR_S = 3600
QUOTAS = Path(__file__).parents[3] / "examples" / "quotas"
NODE = an_object("v1", "Node", "n", status={"allocatable": {"cpu": "8", "memory": "1Ti", GPU: "4", "pods": "110"}})
PLAIN = "name,arrival,run time,cpu\na,2026-05-13 06:00,1h,1.5\nb,2026-05-13 06:30,90s,2\n"
SEMICOLONS = PLAIN.replace(",", ";").replace("1.5", "1,5")


def jobs_of(snapshot):
    jobs = [each for each in snapshot.objects if each["kind"] == "Job"]
    requests = [each["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"] for each in jobs]
    return [
        (annotated_s(ARRIVES_AFTER, job), annotated_s(RUNS_FOR, job), *map(parse_quantity, amounts.values()))
        for job, amounts in zip(jobs, requests, strict=True)
    ]


def read(text):
    return table_snapshot(read_table(text.encode(), "t.csv"), "t.csv", "default")


@pytest.fixture
def table(tmp_path):
    def write(content, name="jobs.csv"):
        (tmp_path / name).write_bytes(content.encode() if isinstance(content, str) else content)
        return tmp_path / name

    return write


FORMS = {
    "plain": PLAIN,
    "a byte order mark and CRLF": PLAIN.replace("\n", "\r\n").encode("utf-8-sig"),
    "UTF-16 with tabs": PLAIN.replace(",", "\t").encode("utf-16"),
    "the code page of Windows": PLAIN.replace("1h", "1\xa0h").encode("cp1252"),
    "only CR": PLAIN.replace("\n", "\r"),
    "gzip": gzip.compress(PLAIN.encode()),
    "semicolons and decimal commas": SEMICOLONS,
    "a line that names the separator": f"sep=;\n{SEMICOLONS}",
    "quotes": PLAIN.replace("1.5", '"1,5"').replace("a,2", '"a, the ""first""",2'),
    "case and spaces": PLAIN.replace("arrival,run time,cpu", " Submit_Time , RUN-TIME ,CPUs "),
    "empty rows and columns": PLAIN.replace("\n", ",,\n,,,,,\n\n"),
    "a title and a repeated header": "Jobs of May\n\n" + PLAIN.replace("\nb", "\nname,arrival,run time,cpu\nb"),
    "start and end": "created,started,finished,cpu\n0s,5m,65m,1500m\n30m,1h,1:01:30,2\n",
    "full-width characters": "arrival,run time\uff08s\uff09,CPU(s)\n0,3600,\uff11.5\n30m,90,2\n",
    "no requests": "arrival,duration,cpu,CPU hours,gpu_milli,queue_s\n0,1h,1.5,9,9,9\n30m,90s,2,9,9,9",
    "units in the header": "arrival (min),duration_s,cpu [m]\n0,3600,1500\n30,90,2000\n",
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("form", FORMS)
def test_each_form_gives_the_same_jobs_whatever_the_file_is_called(table, form):
    assert jobs_of(read_files([table(FORMS[form], "export")])) == [(0, HOUR_S, 1.5), (1800, 90, 2)]


@pytest.mark.parametrize(
    "date",
    [
        *("2026-05-13T18:30:00Z", "2026-05-13 20:30:00.000+02:00", "2026-05-13 18:30:00 +0000 UTC", "2026/5/13 18:30"),
        *("13.05.2026 18:30", "13/05/2026 18:30", "5/13/26 6:30 PM", "13-May-26 18:30", "May 13, 2026, 6:30 pm"),
        *("Wed, 13 May 2026 18:30:00 GMT", "1778697000", "1778697000000"),
    ],
)
def test_dates(date):
    assert read(f"arrival;run time;cpu\n{date};1h;1").begins_s == 1_778_697_000


@pytest.mark.parametrize(
    "text", ["1d2h30m", "26:30:00", "1-02:30:00", "1 day, 2:30:00", "26,5 h", "1590 Minutes", "P1DT2H30M", "95 400 s"]
)
def test_durations(text):
    assert jobs_of(read(f"arrival;run time;cpu\n0;{text};1")) == [(0, 95_400, 1)]


@pytest.mark.parametrize("text", ["1.5Gi", "1,5 GiB", "1536mi", "1.610.612.736", "1,610,612,736", "1.610612736E+09"])
def test_amounts(text):
    assert jobs_of(read(f"arrival;run time;memory\n0;1s;{text}")) == [(0, 1, 3 << 29)]


def test_other_cells_or_the_header_settle_what_has_two_readings():
    assert jobs_of(read("arrival;run time;cpu\n12/05/2026;1.500 s;1,250\n13/05/2026;1s;0,5"))[0] == (0, 1500, 1.25)
    assert jobs_of(read("arrival (mm/dd/yyyy),run time (h:mm),cpu\n1/2/26,1:30,1\n1/3/26,1:30,1"))[1] == (
        86_400,
        5400,
        1,
    )


@pytest.mark.parametrize(
    ("column", "value", "rule"),
    [
        (1, "03/04/2026 08:00", "the table does not show whether the day or the month comes first"),
        (1, "2026-02-30 08:00", "want a date such as"),
        (1, "2026-05-13 08:00Z", "want a time zone in all dates or in none"),
        (1, "5m", "want a date, as in the cells before"),
        (1, "46155.25", "want a date, or a unit"),
        (1, "1.7787E+09", "want all digits"),
        (1, "Total", "want a date such as"),
        (2, "90", "want a unit"),
        (2, "1:30", "want hours, minutes and seconds"),
        (2, "-1h", "want a duration"),
        (2, "9999d", "want a duration"),
        (2, "", "want a duration"),
        (3, "1,500", "want a number with one reading, such as 1500 or 1.5000"),
        (3, "1.500", "want a number with one reading"),
        (3, "500M", "want an amount of CPU"),
        (3, "#REF!", "want an amount of CPU"),
        (4, "16", "want a unit"),
        (4, "512m", "want an amount such as"),
        (5, "0.5", "want a whole number from 0"),
        (6, "0", "want a whole number from 1"),
    ],
)
def test_a_bad_or_ambiguous_value_is_named_with_line_column_and_rule(column, value, rule):
    titles = ["arrival", "run time", "cpu", "memory", "gpu", "members"]
    good = ["2026-05-13 06:00", "1h", "1", "1Gi", "1", "1"]
    rows = titles, good, [], [*good[: column - 1], value, *good[column:]]
    with pytest.raises(InputError) as caught:
        read("\n".join(map(";".join, rows)))
    assert str(caught.value).startswith(f"t.csv:4: column {column} ({titles[column - 1]}): {rule}")
    assert str(caught.value).endswith(f"got {value!r}" if value else "got an empty cell")


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("0s,1h,2", ":1: want a header"),
        ("arival,run time,cpu", r":1: want a column arrival, .*arival \(did you mean arrival\?\)"),
        ("arrival,end,cpu", ":1: want a column run time, or start and end"),
        ("arrival,run time", ":1: want a column with requests"),
        ("arrival,run time,cpu,cores", r":1: column 4 \(cores\): want one column for cpu"),
        ("arrival,run time,cpu\n", ":1: want a row"),
        ("arrival,run time,cpu\n0s,1h,1,5", ":2: want 3 cells"),
        ("arrival,run time,cpu\n0s,1h", ":2: want 3 cells"),
        ('arrival,run time,cpu,name\n0s,1h,1,"a\n0s,1h,1,b', ":2: want a closing quote"),
        ("start,end,cpu\n2h,1h,1", r":2: column 2 \(end\): want a time after the start"),
        ('{"status":"success","data":{"resultType":"matrix","result":[]}}', "series of Prometheus; write a CSV file"),
    ],
)
def test_a_bad_table_is_rejected(table, text, error):
    with pytest.raises(InputError, match=error):
        read_files([table(text)])


def test_an_empty_request_gets_a_note_but_a_zero_does_not():
    notes = read("start,end,Cores,gpu,members\n0s,1h,,0,\n0s,1h,n/a,,1\n0s,,,,1\n0s,1h,1,1,1").notes
    assert notes[2:] == (
        "t.csv: Cores counts as 0 for 2 jobs without a value (line 2 and line 3).",
        "t.csv: gpu counts as 0 for 1 job without a value (line 3).",
    )


def test_notes_name_all_that_is_left_out():
    notes = read("May\nstart,end,cpu,memroy,user,\n0s,1h,1,1Gi,ann,x\n0s,,1,1Gi,bo,").notes
    assert notes == (
        "t.csv: the text above the header in line 2 is ignored.",
        "t.csv: unknown columns are ignored: memroy (did you mean memory?), user, column 6, which has no title.",
        "t.csv has no column arrival, so each job arrives at its start.",
        "t.csv: left out 1 job without a start or an end (line 4).",
    )


def test_names_become_valid_and_stay_apart():
    rows = ("Run #1,Équipe A", "run 1,equipe_a", ",", "x,研究", "x,開発")
    objects = read("name,team,arrival,run time,cpu\n" + "".join(f"{each},0s,1h,1\n" for each in rows)).objects
    names = [f"{each['metadata']['namespace']}/{each['metadata']['name']}" for each in objects]
    assert names[:3] == ["equipe-a/run-1", "equipe-a/run-1-2", "default/job-3"]
    assert objects[3]["metadata"]["namespace"] != objects[4]["metadata"]["namespace"]


def starts(arguments, *objects):
    return [round(each.at_s) for each in simulated(arguments, NODE, *objects).runs[0].bound]


@pytest.mark.sampled
@pytest.mark.parametrize("flags", ["", "--history", f"--config '{QUOTAS}/scheduler.yaml'"])
def test_members_start_together(table, flags):
    path = table("arrival,run time,gpu,members\n0s,1h,2,\n1m,1h,1,3\n")
    assert starts(f"{path} {flags}") == [0, HOUR_S, HOUR_S, HOUR_S]


@pytest.mark.slow
def test_members_start_together_also_if_the_source_has_a_configuration(table, tmp_path):
    nodes = table(json.dumps(NODE), "nodes.json")
    assert dump([str(nodes), "-o", str(tmp_path / "dump.zst")]) == 0
    path = table("arrival,run time,gpu,members\n0s,1h,2,\n1m,1h,1,3\n")
    assert [round(each.at_s) for each in simulated(f"{tmp_path}/dump.zst {path}").runs[0].bound] == [0, *[HOUR_S] * 3]


@pytest.mark.parametrize("version", ["1.34", "1.35"])
def test_a_version_without_pod_groups_gets_one_note(table, version):
    path = table("arrival,run time,gpu,members\n0s,1h,1,2\n1m,1h,1,2\n")
    (note,) = simulated(f"{path} --emulated-version {version}", NODE).notes
    assert "members of a table's jobs are placed one by one" in note


def test_two_tables_share_one_calendar_and_keep_all_jobs(table):
    later = table(PLAIN.replace("-13", "-14"), "later.csv")
    assert starts(f"{later} {table(PLAIN)}") == [0, 1800, 86_400, 88_200]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("api", ["ElasticQuota", "Volcano"])
@pytest.mark.parametrize("members", [1, 2])
def test_a_team_is_limited_to_its_quota_by_the_configured_scheduler(table, api, members):
    limit = {GPU: str(members)}
    quota = an_object("scheduling.x-k8s.io/v1alpha1", "ElasticQuota", "q", namespace="vision", spec={"max": limit})
    queue = an_object("scheduling.volcano.sh/v1beta1", "Queue", "vision", spec={"capability": limit})
    plugin = "CapacityScheduling"
    profile = {
        "schedulerName": "berth",
        "plugins": {"multiPoint": {"enabled": [{"name": plugin}]}},
        "pluginConfig": [{"name": plugin, "args": {"queuesFrom": api}}],
    }
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    config = table(json.dumps({**head, "profiles": [profile]}), "config.json")
    path = table(f"team,arrival,run time,gpu,members\nVision,0s,1h,1,{members}\nVision,1m,1h,1,{members}\n")
    assert starts(f"{path} --config {config}", queue if api == "Volcano" else quota) == sorted([0, HOUR_S] * members)


@pytest.mark.parametrize(("label", "started", "note"), [("model", 2, "gpu model 'H100'"), ("", 3, "is ignored")])
def test_a_job_selects_its_gpu_model_if_the_configuration_has_the_label(table, label, started, note):
    config = table(json.dumps(with_profile(**quota_profile(modelLabel=label))), "config.json")
    path = table("arrival,run time,gpu,GPU model\n0s,1h,1,nvidia l4\n0s,1h,1,H100\n0s,1h,1,\n")
    simulation = simulated(f"{path} --config {config}", a_gpu_node("n", labels={"model": "NVIDIA-L4"}))
    assert len(simulation.runs[0].bound) == started
    assert note in " ".join(simulation.notes)


@pytest.mark.slow
def test_waits_have_their_percentile_in_json_text_and_plot(table):
    path = table("arrival,run time,cpu,memory\n" + "2026-05-13 06:10,10m,8,1Gi\n" * 21)
    simulation = simulated(str(path), NODE)
    waits = simulation.runs[0].over_time.total_waits
    assert (waits.jobs, waits.median_wait_s, waits.p95_wait_s, waits.longest_wait_s) == (21, 6000, 11_400, 12_000)
    assert simulation.begins_at == "2026-05-13T06:10:00Z"
    assert "median 1h40m, p95 3h10m, longest 3h20m" in printed(f"{path} -o wide", NODE)
    texts = {each.text for each in ET.fromstring(printed(f"{path} -o svg", NODE)).iter()}  # noqa: S314 - our own output
    title = "Usage and wait times of 21 jobs on 1 node, from 2026-05-13 06:10 to 2026-05-13 09:40 UTC"
    assert {title, "May 13 07:00", "CPU in use, percent", "up to 8 CPU", "1h40m and 3h10m"} <= texts
    assert "memory in use, percent" not in texts
