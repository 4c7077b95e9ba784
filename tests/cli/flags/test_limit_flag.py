"""Commands refuse files beyond their limits in one line, and ``--input-limit`` changes those limits."""

import bz2
import gzip
import io
import json
import shutil
import tarfile
from pathlib import Path

import pytest
from testkit.live.manifests import a_node
from testkit.worlds import a_workload

from berth.api.json_objects import replaced
from berth.cli.commands.dump import dump
from berth.cli.commands.explain import explain
from berth.cli.commands.simulate import simulate
from berth.cli.exit_codes import exit_code_of
from berth.kube.credential_files import read_pem
from berth.kube.errors import CredentialsPendingError
from berth.simulated.worlds.input_limits import InputLimits
from berth.simulated.worlds.snapshot import InputError
from berth.tools.records.input_budget import InputBudget
from berth.tools.sources.files import read_files

MIB = 1 << 20
ONE_MIB = InputLimits(bytes=MIB)
TOO_MANY_BYTES = "exceeds the limit of 1 MiB after unpacking; to raise it, give --input-limit bytes=QUANTITY"
NAMESPACE = b"apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n"


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", "none")


def written(*objects):
    Path("in.json").write_text("\n".join(map(json.dumps, objects)), "utf-8")
    return "in.json"


def workload(kind, name, **spec):
    found = a_workload(kind, name)
    return {**found, "spec": {**found["spec"], **spec}}


def refusal(capsys, command, *arguments):
    capsys.readouterr()
    assert command(arguments) == 1
    (line,) = capsys.readouterr().err.splitlines()
    return line


@pytest.mark.parametrize("packed", [bytes, gzip.compress])
def test_the_unpacked_bytes_count(packed):
    Path("a").write_bytes(packed(NAMESPACE.ljust(MIB)))
    assert len(read_files(["a"], budget=InputBudget(ONE_MIB)).objects) == 1
    Path("a").write_bytes(packed(NAMESPACE.ljust(MIB + 1)))
    with pytest.raises(InputError, match=f"^a: the input {TOO_MANY_BYTES}$"):
        read_files(["a"], budget=InputBudget(ONE_MIB))


@pytest.mark.parametrize("form", ["files", "folder", "tar", "gztar", "bztar", "xztar", "zip"])
def test_all_files_share_the_budget(form):
    Path("all").mkdir()
    Path("all/a.yaml").write_bytes(NAMESPACE.ljust(600_000))
    Path("all/b.yaml.gz").write_bytes(gzip.compress(NAMESPACE.ljust(600_000)))
    names = {"files": ["all/a.yaml", "all/b.yaml.gz"], "folder": ["all"]}.get(form)
    names = names or [shutil.make_archive("all", form, "all")]
    assert len(read_files(names).objects) == 2
    with pytest.raises(InputError, match=TOO_MANY_BYTES):
        read_files(names, budget=InputBudget(ONE_MIB))


@pytest.mark.parametrize("form", ["tar", "zip"])
def test_a_log_that_need_not_be_unpacked_does_not_count(form):
    Path("all").mkdir()
    Path("all/a.yaml").write_bytes(NAMESPACE)
    Path("all/a.log").write_bytes(b"x" * 2 * MIB)
    assert len(read_files([shutil.make_archive("all", form, "all")], budget=InputBudget(ONE_MIB)).objects) == 1


def test_a_huge_log_is_refused_before_it_is_unpacked():
    member = tarfile.TarInfo("a.log")
    member.size = 7 << 30
    Path("a.tbz").write_bytes(bz2.compress(member.tobuf() + bytes(MIB)))
    with pytest.raises(InputError, match=r"^a\.tbz/a\.log: the input exceeds the limit of 3072 MiB"):
        read_files(["a.tbz"])


def test_a_file_of_zeros_is_no_empty_archive():
    Path("a").write_bytes(bytes(MIB))
    with pytest.raises(InputError, match="got other binary data"):
        read_files(["a"])


def test_input_without_an_end_is_refused(monkeypatch):
    with pytest.raises(InputError, match=f"^/dev/zero: the input {TOO_MANY_BYTES}"):
        read_files(["/dev/zero"], budget=InputBudget(ONE_MIB))
    with Path("/dev/zero").open("rb") as zeros:
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(zeros))
        with pytest.raises(InputError, match=f"^standard input: the input {TOO_MANY_BYTES}"):
            read_files(["-"], budget=InputBudget(ONE_MIB))


@pytest.mark.parametrize(
    "content",
    [
        b"---\n".join([NAMESPACE] * 4),
        b"[{}, {}, {}, {}]",
        b"arrival,run time,cpu\n" + b"0s,1h,1\n" * 3,
    ],
)
def test_objects_and_lines_of_tables_count(content):
    Path("a").write_bytes(content)
    with pytest.raises(InputError, match=r"^a: the input exceeds the limit of 3 objects"):
        read_files(["a"], budget=InputBudget(InputLimits(objects=3)))


def test_a_dump_counts(capsys):
    assert dump(["example", "-o", "a.dump"]) == 0
    assert "a.dump: the input exceeds the limit of 5 objects" in refusal(
        capsys, simulate, "a.dump", "--input-limit=objects=5"
    )
    assert "--input-limit bytes=" in refusal(capsys, simulate, "a.dump", "--input-limit=bytes=1Ki")


@pytest.mark.parametrize(("command", "flags"), [(simulate, ()), (explain, ("-f",))])
def test_the_pods_of_all_new_workloads_count_together(command, flags, capsys):
    file = written(workload("Deployment", "a", replicas=150_000), workload("StatefulSet", "b", replicas=1))
    assert refusal(capsys, command, "example", *flags, file) == (
        "Error: in.json:2: with StatefulSet default/b, the input exceeds the limit of 150000 pods that new workloads "
        "want at once; to raise it, give --input-limit pods=QUANTITY"
    )


@pytest.mark.parametrize(("command", "flag"), [(simulate, "--until-full"), (explain, "-f")])
def test_the_file_of_a_flag_shares_the_budget_of_the_sources(command, flag, capsys):
    file = written(workload("Deployment", "a"), workload("Deployment", "b"))
    assert "the limit of 3 objects" in refusal(capsys, command, file, flag, file, "--input-limit=objects=3")


def test_a_new_daemon_set_counts_once_for_each_node_that_it_selects(capsys):
    nodes = [a_node(f"n{number}", labels={"pool": pool}) for number, pool in enumerate("aab")]
    in_pool = replaced(workload("DaemonSet", "b"), ("spec", "template", "spec", "nodeSelector"), {"pool": "a"})
    file = written(*nodes, workload("DaemonSet", "a"), in_pool)
    assert simulate([file, "--input-limit=pods=5"]) == 0
    assert "with DaemonSet default/b, the input exceeds the limit of 4 pods" in refusal(
        capsys, simulate, file, "--input-limit=pods=4"
    )


def test_workloads_that_create_no_pods_at_the_start_do_not_count():
    exported = workload("Deployment", "exported", replicas=9)
    exported["metadata"]["uid"] = "1"
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "uid": "2"}}
    later = workload("Job", "later", parallelism=4, completions=4)
    later["metadata"]["annotations"] = {"berth.dev/arrives-after": "1h"}
    suspended = workload("Job", "suspended", parallelism=9, completions=9, suspend=True)
    updated = [workload("Deployment", "a", replicas=count) for count in (9, 2)]
    serial = workload("Job", "serial", parallelism=2, completions=10**9)
    file = written(exported, pod, later, suspended, *updated, serial)
    assert len(read_files([file], budget=InputBudget(InputLimits(pods=4))).objects) == 7
    with pytest.raises(InputError, match="limit of 3 pods"):
        read_files([file], budget=InputBudget(InputLimits(pods=3)))


def test_completions_count_only_if_the_simulation_would_run_them_all(capsys):
    arguments = "example", written(workload("Job", "a", parallelism=1, completions=10**9))
    assert "limit of 1000000 completions" in refusal(capsys, simulate, *arguments, "--job-takes=1s")
    assert simulate([*arguments, "--job-takes=1s", "--until=3s"]) == 0
    assert simulate(arguments) == 0


def test_the_completions_of_a_failed_job_or_one_with_a_deadline_do_not_count():
    failed = workload("Job", "failed", parallelism=1, completions=10**9)
    failed["metadata"]["uid"] = "1"
    failed["status"] = {"conditions": [{"type": "Failed", "status": "True"}]}
    brief = workload("Job", "brief", parallelism=1, completions=10**9, activeDeadlineSeconds=60)
    assert simulate(["example", written(failed, brief), "--job-takes=1h"]) == 0


def test_the_flag_raises_a_limit(capsys):
    arguments = "example", written(workload("Job", "a", parallelism=1, completions=3)), "--job-takes=1s"
    assert "limit of 2 completions" in refusal(capsys, simulate, *arguments, "--input-limit=completions=2")
    assert simulate([*arguments, "--input-limit=completions=2", "--input-limit=completions=1k"]) == 0


@pytest.mark.parametrize(
    ("limit", "error"),
    [
        ("size=1", "want one of the names bytes, objects"),
        ("pods=0", "got '0'"),
        ("pods=2m", "got '2m'"),
        ("pods", "''"),
    ],
)
def test_a_wrong_limit_is_named(limit, error, capsys):
    with pytest.raises(SystemExit):
        simulate(["example", "--input-limit", limit])
    assert error in capsys.readouterr().err


def test_kubeconfigs_and_their_files_have_a_limit(capsys):
    assert "larger than the limit of 16 MiB" in refusal(capsys, explain, "-A", "--kubeconfig=/dev/zero")
    with pytest.raises(CredentialsPendingError, match="/dev/zero: it is larger than the limit of 16 MiB"):
        read_pem("/dev/zero")


def test_exhausted_memory_gives_one_line(capsys):
    assert exit_code_of(lambda: len(bytes(1 << 62))) == 1
    assert capsys.readouterr().err == "Error: out of memory; give the command more memory, or a smaller input\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_the_empty_rows_at_the_end_of_a_sheet_are_no_objects(encoding):
    Path("jobs.csv").write_text("arrival,run time,cpu\r\n0s,1h,1\r\n" + ",,\r\n" * 20, encoding)
    assert read_files(["jobs.csv"], budget=InputBudget(InputLimits(objects=10))).objects
