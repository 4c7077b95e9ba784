import json
import sys
from collections import Counter

import pytest
from hack.bench.commands.__main__ import main
from hack.bench.commands.cluster import GeneratedCluster
from hack.bench.commands.process_cost import cost_of


def test_a_seed_decides_the_cluster_and_few_pods_wait():
    objects = GeneratedCluster(20, 400, seed=1).objects
    assert json.dumps(objects) == json.dumps(GeneratedCluster(20, 400, seed=1).objects)
    assert objects != GeneratedCluster(20, 400, seed=2).objects
    assert Counter(each["status"]["phase"] for each in objects if each["kind"] == "Pod") == {
        "Running": 389,
        "Pending": 11,
    }


def test_a_failed_command_gives_its_last_error(tmp_path):
    cost = cost_of([sys.executable, "-c", "raise SystemExit('first\\nlast')"], tmp_path, "none", 10)
    assert cost.failure == "exit code 1: last"


@pytest.mark.slow
def test_the_selected_commands_read_the_generated_files(capsys):
    assert main(["--sizes", "10", "--only", "YAML"]) == 0
    names = [line.split(" | ")[0] for line in capsys.readouterr().out.splitlines()[2:]]
    assert names == ["| `dump`, JSON", "| `jobs`, YAML"]
