"""The run behind the manual's figures: its rounds, its results file, and the text that is made from it."""

import json
import sys

import pytest
from hack.bench import __main__ as entry
from hack.bench import figures, results
from hack.bench.drain import MeasurementError
from hack.bench.results import BERTH, UPSTREAM, MeasuredScene, Results
from hack.pages.parts import figures as parts


def a_round(rate=300.0):
    costs = {"cpu_ms_per_pod_with_events": 2.0, "start_s": 1.0, "start_cpu_s": 1.0, "rss_mib": 200.0}
    theirs = {"pods_per_s_with_events": 100.0, "pods_per_s": 100.0, "cpu_ms_per_pod": 2.0, **costs}
    ours = {"pods_per_s_with_events": rate, "pods_per_s": 900.0, "cpu_ms_per_pod_with_events": 0.5, "start_s": 2.0}
    return {BERTH: theirs | ours, UPSTREAM: theirs}


def a_run(*names):
    scenes = {name: MeasuredScene(title=name, nodes=5000, running_pods=0, pods=10_000) for name in names}
    return Results(command="command", hardware="2 cores", berth_version="1.2.3", versions="versions", scenes=scenes)


def test_scenes_are_repeated_while_they_fit_and_each_is_played_once():
    run = a_run("long", "short")
    spent_s = []

    def taking(seconds):
        return lambda _: spent_s.append(seconds) or a_round()

    figures.play(run, {"long": taking(60), "short": taking(15)}, lambda: None, 125, lambda: sum(spent_s))
    assert spent_s == [60, 15, 15, 15]
    spent_s.clear()
    figures.play(
        a_run("long", "short"), {"long": taking(60), "short": taking(15)}, lambda: None, 0, lambda: sum(spent_s)
    )
    assert spent_s == [60, 15]


def test_a_failed_scene_loses_no_other_and_is_named(tmp_path, capsys, monkeypatch):
    run = a_run("basic", "realistic", "last")
    path = tmp_path / "results.json"

    def fail(_):
        assert results.read(path).scenes["basic"].rounds == [a_round()]
        raise MeasurementError("not done")

    rounds = {"basic": lambda _: a_round(), "realistic": fail, "last": lambda _: a_round()}
    figures.play(run, rounds, lambda: results.write(run, path), -1)
    assert list(results.read(path).measured()) == ["basic", "last"]
    assert "MeasurementError: not done" in capsys.readouterr().err
    monkeypatch.setattr(results, "read", lambda: run)
    assert "| realistic | 5000 | 0 | 10 000 | 0, and 1 failed |" in parts.bench_setup()
    assert "realistic" not in parts.headline() + parts.bench_rates()


def test_the_text_counts_the_events_and_names_losses_and_variation(monkeypatch):
    run = a_run("basic")
    run.scenes["basic"].rounds = [a_round(150.0), a_round(400.0), a_round(190.0)]
    monkeypatch.setattr(results, "read", lambda: run)
    assert "| **190** pods a second, and kube-scheduler 100 |" in parts.headline()
    assert "| **25%** of kube-scheduler's CPU time |" in parts.headline()
    assert parts.bench_losses().splitlines()[0] == "- Berth takes longer to start in every scene."
    assert "ranged from 1.50 to 4.00 in *basic*." in parts.bench_variation()


@pytest.mark.slow
def test_each_scene_makes_as_many_objects_as_it_states():
    found = [workload for _, workload in figures.scenes(figures.SMALLEST_SCALE)]
    assert len({workload.name for workload in found}) == 10
    for workload in found:
        nodes = {json.loads(body)["metadata"]["name"] for body in workload.node_bodies()}
        running = [json.loads(body) for body in workload.initial_pod_bodies()]
        measured = {json.loads(body)["metadata"]["name"] for body in workload.pod_bodies()}
        assert (len(nodes), len(running), len(measured)) == (workload.nodes, workload.initial_pods, workload.pods)
        assert {pod["spec"]["nodeName"] for pod in running} <= nodes
        assert all(map(workload.is_measured, measured))


@pytest.mark.slow
def test_the_entry_point_lists_benchmarks_and_no_helpers(capsys):
    assert entry.main([]) == 0
    listed = dict(line.split(maxsplit=1) for line in capsys.readouterr().out.splitlines()[2:])
    assert {"figures", "hostile", "why"} <= listed.keys()
    assert not {"drain", "plot", "results"} & listed.keys()
    assert entry.main(["drain"]) == 2
    assert "no benchmark 'drain': want one of " + ", ".join(listed) in capsys.readouterr().err


@pytest.mark.slow
def test_the_entry_point_hands_the_flags_to_the_benchmark(capsys, monkeypatch):
    monkeypatch.setattr("sys.argv", ["bench"])
    monkeypatch.delitem(sys.modules, "hack.bench.size", raising=False)  # other tests may import it
    with pytest.raises(SystemExit, match="2"):
        entry.main(["size", "--pods", "many"])
    assert "python -m hack.bench size: error: argument --pods" in capsys.readouterr().err
