"""`berth demo`: once from end to end, as a newcomer runs it; and its parts."""

import os
import re
import shlex
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from importlib.resources import files
from pathlib import Path
from typing import Any

import pytest
import yaml

from berth.cli.commands.demo import NODES, demo, demo_nodes

DEADLINE_S = 90
WORKLOADS: list[dict[str, Any]] = yaml.safe_load(
    files("berth.cli.commands").joinpath("demo_workloads.yaml").read_text(encoding="utf-8")
)


@dataclass(frozen=True)
class Shown:
    """The output and exit code of one run of the demo. Another demo ran at the same time."""

    text: str
    exit_code: int
    group: int
    kubeconfig: Path
    other_text: str
    other_exit_code: int


@pytest.fixture(scope="module")
def shown(tmp_path_factory: pytest.TempPathFactory) -> Shown:
    """Run two demos in one folder, once for all tests. One of them runs with `--keep`."""
    folder = tmp_path_factory.mktemp("demo")
    with _demo(folder, "--keep") as process, _demo(folder) as other:
        assert process.stdout is not None
        lines: list[str] = []
        for line in process.stdout:
            lines.append(line)
            if "scheduler.log" in line:
                break
        text = "".join(lines)
        kubeconfig = Path(text.partition("export KUBECONFIG=")[2].partition("\n")[0])
        assert kubeconfig.is_file(), text
        other_text, _ = other.communicate(timeout=DEADLINE_S)
        process.send_signal(signal.SIGTERM)
        code = process.wait(DEADLINE_S)
    return Shown(text, code, process.pid, kubeconfig, other_text, other.returncode)


def _demo(folder: Path, *flags: str) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-m", "berth", "demo", *flags],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        cwd=folder,
        env={**os.environ, "COLUMNS": "120"},
        start_new_session=True,
    )


@pytest.mark.slow
def test_it_ends_well_with_all_that_it_started(shown: Shown) -> None:
    assert shown.exit_code == 0, shown.text
    until = time.monotonic() + DEADLINE_S
    while _group_lives(shown.group) and time.monotonic() < until:
        time.sleep(0.02)
    assert not _group_lives(shown.group)


def _group_lives(group: int) -> bool:
    try:
        os.killpg(group, 0)
    except ProcessLookupError:
        return False
    return True


@pytest.mark.slow
def test_it_shows_where_the_pods_of_each_workload_went(shown: Shown) -> None:
    for workload in WORKLOADS:
        (row,) = [line for line in shown.text.splitlines() if line.startswith("│") and workload["title"][:30] in line]
        cells = [cell.strip() for cell in row.split("│")[1:]]
        placed = 0 if workload["title"] == "larger than any node" else workload["replicas"]
        assert cells[1:3] == [str(workload["replicas"]), str(placed)]


@pytest.mark.slow
def test_it_reports_why_the_one_pod_that_fits_nowhere_waits(shown: Shown) -> None:
    line, answer = [line for line in shown.text.splitlines() if " waits:" in line]
    assert "it requests" in answer
    assert re.search(r"0/50 nodes are available: .*Insufficient cpu.*Insufficient memory", line)


@pytest.mark.slow
def test_two_at_once_do_not_disturb_each_other(shown: Shown) -> None:
    assert (shown.other_exit_code, "32/32" in shown.other_text) == (0, True), shown.other_text
    assert not shown.kubeconfig.exists()


@pytest.mark.slow
def test_the_last_line_of_the_demo_is_a_working_command(shown: Shown) -> None:
    assert "kubeconfig" not in shown.other_text.lower().replace("--kubeconfig …", "")
    command = shown.other_text.splitlines()[-1].strip()
    assert shlex.split(command) == [sys.executable, "-m", "berth", "demo", "--keep"]


def test_a_kubeconfig_that_cannot_be_written_is_a_clear_error(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    before = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)}
    (tmp_path / "file").write_text("", encoding="utf-8")
    assert demo([f"--kubeconfig={tmp_path / 'file' / 'kubeconfig'}"]) == 1
    for number, handler in before.items():
        signal.signal(number, handler)
    assert capsys.readouterr().err.startswith("Error: ")


def test_a_few_of_the_nodes_are_a_tainted_pool() -> None:
    nodes = demo_nodes()
    pool = [node for node in nodes if node.taints]
    assert (len(nodes), len(pool)) == (NODES, 5)
    assert {node.labels["pool"] for node in pool} == {"gpu"}
    assert len({node.name for node in nodes}) == NODES
    assert len({node.zone for node in nodes}) == 3


def test_only_one_workload_fits_nowhere() -> None:
    biggest = max(int(node.resources["cpu"]) for node in demo_nodes())
    asked = [workload["pod"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] for workload in WORKLOADS]
    assert [cpu for cpu in asked if not cpu.endswith("m") and int(cpu) > biggest] == ["64"]
