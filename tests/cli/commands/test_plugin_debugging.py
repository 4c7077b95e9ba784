"""`berth simulate` plays the timers and deferrals of users' plugins, and tells of their mistakes."""

import json
import os
import subprocess
import sys

import pytest
from testkit.live.manifests import a_node, a_pod

from berth.cli.commands.explain import explain
from berth.cli.commands.simulate import simulate
from berth.testing import an_object

PLUGINS = """
import logging, time
from berth.v1 import Plugin, Watch, not_before, timer

START_S = 1_767_225_600

class Timed(Plugin):
    opens = None

    @timer(600)
    async def fetch(self):
        self.opens = self.now() >= START_S + 7200

    def filter(self, pod, node):
        return None if self.opens else "node(s) were closed"

class Deferring(Plugin):
    def pre_filter(self, pod):
        return not_before(START_S + 3 * 86400, "a weekend")

class Clocked(Plugin):
    looks_at = "node"

    def filter(self, pod, node):
        return "node(s) were closed" if self.now() < START_S + 60 else None

class Never(Plugin):
    def filter(self, pod, node):
        return f"node(s) were closed since {self.now() // 10**9}"

class Noisy(Plugin):
    ignorable = True
    sites = Watch("example.com/v1", "sites")

    def __init__(self):
        time.sleep(0.2)

    def score(self, pod, node):
        print("printed")
        logging.getLogger("noisy").info("logged")
        return {}["gone"]

    def post_filter(self, pod, reasons):
        return None

class Stops(Plugin):
    def filter(self, pod, node):
        breakpoint()
"""


@pytest.fixture
def flags(tmp_path):
    def of(plugin):
        (tmp_path / "plugins.py").write_text(PLUGINS)
        config = an_object("kubescheduler.config.k8s.io/v1", "KubeSchedulerConfiguration", "")
        del config["metadata"]
        config["profiles"] = [{"plugins": {"multiPoint": {"enabled": [{"name": plugin}]}}}]
        (tmp_path / "config.yaml").write_text(json.dumps(config))
        objects = [a_node("n1"), a_node("n2"), a_pod("job"), an_object("example.com/v1", "Site", "s")]
        (tmp_path / "cluster.json").write_text(json.dumps(objects))
        return [str(tmp_path / "cluster.json"), f"--config={tmp_path / 'config.yaml'}", f"--plugin-dir={tmp_path}"]

    return of


@pytest.mark.slow
@pytest.mark.parametrize(
    ("plugin", "more", "starts_s"),
    [
        ("Timed", ["--play-timers"], [7200]),
        ("Timed", [], []),
        ("Deferring", [], [3 * 86400]),
        ("Clocked", ["--until=1h"], [330]),
        ("Clocked", ["--job-takes=1h"], [330]),
    ],
)
def test_a_rule_about_time_is_simulated(flags, capsys, plugin, more, starts_s):
    assert simulate([*flags(plugin), *more, "-ojson"]) == 0
    assert [each["atS"] for each in json.loads(capsys.readouterr().out)["runs"][0]["bound"]] == starts_s


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("until", "has_note"), [("2h5m", False), ("5h", True)])
def test_a_result_names_a_timer_that_has_missed_calls(flags, capsys, until, has_note):
    assert simulate([*flags("Timed"), "--play-timers", f"--until={until}", "-ojson"]) == 0
    assert ("missed calls of its timer fetch" in capsys.readouterr().out) == has_note


def test_a_check_without_times_fails_for_a_pod_that_a_plugin_refuses_now(flags, capsys):
    assert simulate([*flags("Clocked"), "--fail-if-waiting"]) == 3
    assert "To simulate longer, give --until." in capsys.readouterr().out


@pytest.mark.parametrize("plugin", ["Clocked", "Deferring"])
def test_a_plan_of_moves_is_for_the_present(flags, capsys, plugin):
    assert simulate([*flags(plugin), "--make-room=job"]) == 3
    assert "No move is needed" not in capsys.readouterr().out


@pytest.mark.slow
def test_a_wait_for_a_plugin_in_which_nothing_happens_is_no_part_of_the_period(flags, capsys):
    assert simulate([*flags("Never"), "--play-timers", "-ojson"]) == 0
    assert json.loads(capsys.readouterr().out)["runs"][0]["elapsedS"] < 10


@pytest.mark.slow
def test_a_result_says_first_that_a_plugin_had_no_data(flags, capsys):
    for command in (simulate, lambda words: explain(["job", *words])):
        assert command(flags("Timed")) == 0
        printed = capsys.readouterr().out
        assert printed.startswith("The plugin Timed had no data from its timer fetch")
        assert printed.count("had no data") == 1


def test_a_plugin_that_reads_the_time_hears_of_the_date_of_manifests(flags, capsys, tmp_path):
    assert simulate(flags("Clocked")) == 0
    assert "Its clock begins on 2026-01-01" in capsys.readouterr().out
    dated = an_object("v1", "Namespace", "a", metadata={"creationTimestamp": "2027-01-01T00:00:00Z"})
    (tmp_path / "dated.json").write_text(json.dumps(dated))
    assert simulate([str(tmp_path / "dated.json"), *flags("Clocked"), "-ojson"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert ([each["atS"] for each in found["runs"][0]["bound"]], "2026" in str(found["notes"])) == ([0], False)


def test_why_shows_the_time_of_a_deferral(flags, capsys):
    assert explain(["job", *flags("Deferring"), "-ojson"]) == 0
    assert "wait until 2026-01-04T00:00:00Z" in json.loads(capsys.readouterr().out)["remedy"]


@pytest.mark.slow
def test_mistakes_are_in_the_notes_and_prints_stay_out_of_the_json(flags, capsys, monkeypatch):
    monkeypatch.setattr("logging.root.handlers", [])  # a command has none
    assert simulate([*flags("Noisy"), "--plugin-timeout=100ms", "-ojson"]) == 0
    out, err = capsys.readouterr()
    notes = " ".join(json.loads(out)["notes"])
    assert "The plugin Noisy failed once in Score, last with KeyError: 'gone' (plugins.py:" in notes
    assert "The post_filter of Noisy runs only if DefaultPreemption finds no victims" in notes
    assert "The plugin Timed is loaded, but no profile enables it." in notes
    assert "Skipped" not in notes
    assert "printed\nINFO noisy: logged" in err


@pytest.mark.slow
def test_a_breakpoint_waits_for_its_user(flags):
    command = [sys.executable, "-m", "berth", "simulate", *flags("Stops"), "--plugin-timeout=100ms", "-ojson"]
    typed = "import time; time.sleep(0.5)\np node\n" + "continue\n" * 9
    environment = {**os.environ, "PYTHONBREAKPOINT": ""}
    done = subprocess.run(command, input=typed, capture_output=True, text=True, check=True, env=environment)
    assert (len(json.loads(done.stdout)["runs"][0]["bound"]), "Node(n1)" in done.stderr) == (1, True)
