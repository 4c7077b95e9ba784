"""What Berth has removed is converted when a release's file is read. `test_stored_files.py` describes the files.

`4c6d5ab/taints` has the results of `berth dump cluster.yaml` and `berth simulate cluster.dump -o json` in that release.
"""

import json
from pathlib import Path

import msgspec
import pytest
import zstandard
from testkit.servers.clusters import EmbeddedCluster

from berth.api.move_taints import MOVE_TAINT_KEY
from berth.cli.main import main
from berth.tools.records.point_in_time import moment_of
from berth.tools.sources.leader_choice import LeaderChoice

WITH_JOB_RULES = Path(__file__).with_name("f713d47") / "job-rules.dump"
WITH_TAINTS = Path(__file__).with_name("4c6d5ab") / "taints"
NOTE = "Berth 0.10.0 ran with the setting jobRules. This release ignores it, so decisions may differ."


def unpacked(file):
    with zstandard.open(file, "rb") as stream:
        return stream.read()


@pytest.fixture
def printed(capsys):
    """Runs a command, and returns all its output without line breaks."""

    def run(*words):
        code = main(list(map(str, words)))
        output = capsys.readouterr()
        assert code in (0, 3), output.err
        return " ".join((output.out + output.err).split())

    return run


@pytest.mark.parametrize(
    "command", ["replay", "simulate -n default", "explain -A --time=1ms -n default", "jobs -n default"]
)
def test_a_command_notes_the_setting_that_it_drops(command, printed):
    assert printed(*command.split(), WITH_JOB_RULES).count(NOTE) == 1


def test_a_file_without_the_setting_gets_no_note(printed):
    assert "ran with the setting" not in printed("replay", WITH_JOB_RULES.with_name("grace.dump"))


@pytest.mark.slow
def test_a_dump_of_such_a_dump_has_no_removed_setting(printed, tmp_path):
    assert NOTE in printed("dump", WITH_JOB_RULES, "--hide-names", "-n", "default", "-o", tmp_path / "new.dump")
    assert b"jobRules" not in unpacked(tmp_path / "new.dump")


@pytest.mark.slow
def test_the_configuration_of_a_leader_with_the_setting_is_used(printed, monkeypatch, tmp_path):
    class Leader:
        name = "kube-system/berth-0"

        async def read(self, path, document):
            assert path == "/dump?only=header"
            return msgspec.json.decode(unpacked(WITH_JOB_RULES).splitlines()[0], type=document)

    async def find_leader(_choice, _session):
        return Leader()

    monkeypatch.setattr(LeaderChoice, "find_for_copy", find_leader)
    with EmbeddedCluster(tmp_path) as cluster:
        text = printed("simulate", "live", f"--kubeconfig={cluster.kubeconfig}", "-n", "default", "-o", "json")
    assert NOTE in text
    assert "the source's configuration" in text


def test_pods_get_the_nodes_that_the_release_with_the_taints_gave_them(printed):
    (then,) = json.loads((WITH_TAINTS / "simulate.json").read_text())["runs"]
    (now,) = json.loads(printed("simulate", WITH_TAINTS / "cluster.dump", "-n", "default", "-o", "json"))["runs"]
    assert now["bound"] == then["bound"]
    sentences = {each["workload"]: each["sentence"] for each in now["waiting"]}
    assert sentences.keys() == {each["workload"] for each in then["waiting"]}
    assert "berth move" in sentences["default/intruder"]


@pytest.mark.parametrize(("release", "is_migrated"), [("0.1.0", True), ("0.10.0", True), ("0.11.0", False)])
def test_the_taints_stay_in_the_file_of_a_release_that_does_not_know_them(release, is_migrated):
    data = unpacked(WITH_TAINTS / "cluster.dump").replace(b'"berth":"0.1.0"', f'"berth":"{release}"'.encode())
    nodes = (each for each in moment_of(data, "the dump").manifests if each["kind"] == "Node")
    keys = [[taint["key"] for taint in node["spec"].get("taints", ())] for node in nodes]
    reservation = "status-taint.cluster-autoscaler.kubernetes.io/berth-hold"
    stored = [[reservation], [reservation, "dedicated"], ["berth/held-for"]]
    assert keys == ([[], ["dedicated"], [MOVE_TAINT_KEY]] if is_migrated else stored)
