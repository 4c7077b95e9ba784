import json
import os
import sys
from collections import Counter

import pytest
from hack.bench.commands.__main__ import main
from hack.bench.commands.cluster import GeneratedCluster
from hack.bench.commands.exports import write_yaml
from hack.bench.commands.process_cost import cost_of

from berth.api.documents import DocumentReader


def test_a_seed_decides_the_cluster_and_few_pods_wait():
    objects = GeneratedCluster(20, 400, seed=1).objects
    assert json.dumps(objects) == json.dumps(GeneratedCluster(20, 400, seed=1).objects)
    assert objects != GeneratedCluster(20, 400, seed=2).objects
    assert Counter(each["status"]["phase"] for each in objects if each["kind"] == "Pod") == {
        "Running": 389,
        "Pending": 11,
    }


def test_the_yaml_has_the_values_of_the_objects(tmp_path):
    export = json.loads(json.dumps({"items": GeneratedCluster(10, 20, seed=1).objects, "odd": ["yes", "0089", "", {}]}))
    write_yaml(tmp_path / "a.yaml", export)
    assert list(DocumentReader((tmp_path / "a.yaml").read_text("utf-8"))) == [(1, export)]


def test_a_failed_command_gives_its_last_error(tmp_path):
    cost = cost_of([sys.executable, "-c", "raise SystemExit('first\\nlast')"], tmp_path, "none", 10)
    assert cost.failure == "exit code 1: last"


@pytest.mark.parametrize(
    ("code", "failure"), [("import time; time.sleep(5)", ""), ("exit('no port')", "exit code 1: no port")]
)
def test_a_server_fails_only_if_it_ends_before_it_is_stopped(code, failure, tmp_path, monkeypatch):
    handler = "signal.signal(signal.SIGTERM, lambda *_: exit(1))"
    ready = tmp_path / "ready"

    def wait_until_idle(pid):
        ready.read_text("utf-8")
        if failure:
            os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)

    os.mkfifo(ready)
    monkeypatch.setattr("hack.bench.commands.process_cost._wait_until_idle", wait_until_idle)
    command = [sys.executable, "-c", f"import signal; {handler}; open('ready', 'w').close(); {code}"]
    assert cost_of(command, tmp_path, "none", 10, serves=True).failure == failure


@pytest.mark.slow
def test_the_selected_commands_read_the_generated_files(capsys):
    assert main(["--sizes", "10", "--only", "YAML"]) == 0
    names = [line.split(" | ")[0] for line in capsys.readouterr().out.splitlines()[2:]]
    assert names == ["| `dump`, JSON", "| `jobs`, YAML"]
