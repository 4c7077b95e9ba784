import json
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import CustomGroups, members
from testkit.live.remedy_cases import owned
from testkit.worlds import SIX_NODES

from berth.api.json_objects import replaced
from berth.cli.commands.explain import explain
from berth.cli.kubectl_completion import complete_berth
from berth.cli.main import kubectl_berth
from berth.core.config.types import API_VERSION, KIND
from berth.testing import an_object

Ask = Callable[[str], str]
WEB = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web", "namespace": "default"},
    "spec": {
        "replicas": 3,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": a_pod("", cpu="5")["spec"]},
    },
}


@pytest.fixture
def ask(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Ask:
    """Returns the output, or the error. There is no cluster, but the files c.yaml, node.yaml and web.yaml."""
    gated = replaced(a_pod("gated", schedulingGates=[{"name": "a"}]), ("metadata", "namespace"), "ml")
    files = {"c": [a_node("n"), gated, WEB, a_pod("big", cpu="5")], "node": [a_node("n")], "web": [WEB]}
    for name, objects in files.items():
        (tmp_path / f"{name}.yaml").write_text(yaml.safe_dump_all(objects))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", "absent")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)

    def run(line: str) -> str:
        code = explain(line.split())
        out, err = capsys.readouterr()
        return err if code else out

    return run


@pytest.mark.slow
def test_the_example_as_a_document(ask: Ask, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(SIX_NODES)

    found = yaml.safe_load(ask("-f indexer.yaml now.yaml -o yaml"))

    assert (found["version"], found["pod"], found["state"]) == (1, "default/indexer", "waiting")
    assert found["because"] == {"kind": "pieces", "resource": "cpu", "asked": 2000, "largest": 1750, "free": 10500}
    assert found["nodes"][0]["no"][0]["reasons"] == ["Insufficient cpu"]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("line", "sizes"),
    [
        ("-A c.yaml", [4, 1]),
        ("c.yaml", [4]),
        ("c.yaml -n ml", [1]),
        ("-A -l app!=web c.yaml", [1, 1]),
        ("deploy/web c.yaml", [3]),
        ("deployment web c.yaml", [3]),
        ("-f web.yaml node.yaml", [3]),
    ],
)
def test_waiting_pods_are_grouped_by_cause(ask: Ask, line: str, sizes: list[int]) -> None:
    assert [len(each["pods"]) for each in json.loads(ask(f"{line} --time=0 -o json"))["causes"]] == sizes


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("line", "start"),
    [
        ("pod/gated -n ml c.yaml", "gated waits: it is held back"),
        ("-A c.yaml --time=0", "5 pods wait.\n\n    4  It requests"),
        ("-A node.yaml", "No pod waits."),
        ("deploy/web c.yaml", "web-"),
        ("gated c.yaml", 'Error: no pod "gated" in the namespace "default"; try -n ml'),
        ("web c.yaml", 'Error: no pod "web" in the namespace "default"; try deploy/web'),
        ("bigg c.yaml", 'Error: no pod "bigg" in the namespace "default"; try big'),
        ("ml/gated c.yaml", 'Error: no pod belongs to a ml "gated" in the namespace "default"; want NAME or KIND/NAME'),
        ("job/web c.yaml", 'Error: no pod belongs to a Job "web"'),
        ("-l a=(b c.yaml", "Error: --selector 'a=(b'"),
        ("-f node.yaml c.yaml", "Error: node.yaml: want an object of the kinds Pod"),
        ("big c.yaml --config a --config b", "Error: --config: want one, got 2"),
        ("big other.yaml", "Error: other.yaml: No such file"),
        ("big", "Error: no cluster"),
    ],
)
def test_texts_and_errors(ask: Ask, line: str, start: str) -> None:
    assert ask(line).startswith(start)


@pytest.mark.parametrize(
    ("program", "name"), [("kubectl-why", "kubectl why"), ("kubectl-berth", "kubectl berth explain")]
)
def test_the_usage_has_the_name_that_was_called(
    program: str, name: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "argv", [f"/bin/{program}"])
    with pytest.raises(SystemExit):
        explain(["--help"])

    assert capsys.readouterr().out.startswith(f"usage: {name} [POD")


def test_kubectl_berth_without_a_command_starts_no_scheduler(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "argv", ["kubectl-berth", "--kubeconfig=absent"])

    assert kubectl_berth() == 1
    assert "Usage: kubectl berth" in capsys.readouterr().out


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.usefixtures("ask")
@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("ex", "example explain :4"),
        ("explain -o j", "json :4"),
        ("explain --kube", "--kubeconfig :4"),
        ("explain -f we", ":0"),
        ("explain we", ":1"),
    ],
)
def test_completion(
    typed: str, offered: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "argv", ["kubectl_complete-berth", *typed.split()])
    complete_berth()

    assert capsys.readouterr().out.split() == offered.split()


@pytest.mark.parametrize("flag", ["-f", "-A"])
def test_a_workload_that_cannot_create_its_pods_gets_the_reason(ask: Ask, flag: str) -> None:
    Path("web.yaml").write_text(json.dumps(replaced(WEB, ("spec", "template", "spec", "priorityClassName"), "high")))
    assert "no PriorityClass with name high" in ask(f"{flag} web.yaml node.yaml")


def test_a_resource_that_no_node_has_needs_a_new_node(ask: Ask) -> None:
    container = {"name": "c", "image": "c", "resources": {"limits": {"example.com/gpu": "1"}}}
    Path("p.yaml").write_text(json.dumps(replaced(a_pod("p"), ("spec", "containers"), [container])))
    assert "that also has 1 example.com/gpu" in ask("-f p.yaml node.yaml")


@pytest.mark.parametrize("time", [{}, {"lastTransitionTime": None}])
def test_a_ready_pod_needs_no_transition_time(ask: Ask, time: dict[str, None]) -> None:
    pod = replaced(a_pod("up", nodeName="n"), ("metadata", "uid"), "1")
    pod["status"] = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True", **time}]}
    budget = an_object("policy/v1", "PodDisruptionBudget", "b", spec={"maxUnavailable": 1, "selector": {}})
    Path("up.yaml").write_text(yaml.safe_dump_all([pod, budget]))
    assert ask("-A node.yaml up.yaml") == "No pod waits.\n"


THIRD = a_pod("p", schedulerName="third")
REJECTED = replaced(a_pod("q", schedulerName="third"), ("metadata", "uid"), "1") | {
    "status": {"conditions": [{"type": "PodScheduled", "status": "False", "message": "queue is full"}]}
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("pods", "kind"),
    [
        ([THIRD, a_pod("q", schedulerName="third")], "no-scheduler"),
        ([THIRD, a_pod("q", schedulerName="third", nodeName="n")], "other-scheduler"),
        ([THIRD, REJECTED], "other-scheduler"),
        ([a_pod("p", schedulerName="third", schedulingGates=[{"name": "a"}])], "gate"),
    ],
)
def test_a_scheduler_is_called_absent_only_without_a_sign_of_it(ask: Ask, pods: list[object], kind: str) -> None:
    Path("p.yaml").write_text(yaml.safe_dump_all(pods))
    found = json.loads(ask("p p.yaml node.yaml -o json"))
    assert (found["because"]["kind"], "repairs" in found) == (kind, kind == "no-scheduler")


@pytest.mark.slow
def test_a_search_says_that_it_left_out_the_pods_of_an_unknown_scheduler(ask: Ask) -> None:
    Path("q.yaml").write_text(json.dumps(REJECTED))
    assert ["were left out" in ask(f"big c.yaml {more}") for more in ("", "q.yaml")] == [False, True]


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("kind", "replicas", "state", "note"),
    [
        ("Deployment", 2, "fits", "2 pods placed, 0 waiting"),
        ("Deployment", 5, "waiting", "2 pods placed, 3 waiting"),
        ("StatefulSet", 2, "fits", "2 pods placed, 0 waiting"),
        ("StatefulSet", 5, "waiting", "2 pods placed, 1 waiting"),
    ],
)
def test_new_replicas_are_tried_together(ask: Ask, kind: str, replicas: int, state: str, note: str) -> None:
    workload = replaced(WEB | {"kind": kind}, ("spec", "template", "spec"), a_pod("", cpu="1500m")["spec"])
    Path("web.yaml").write_text(json.dumps(replaced(workload, ("spec", "replicas"), replicas)))
    (cause,) = json.loads(ask("-f web.yaml node.yaml -o json"))["causes"]
    assert (cause["example"]["state"], cause["example"]["limits"]) == (state, [f"Tried together: {note}."])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("profiles", "of_victims", "is_offered"),
    [
        ("berth", "default-scheduler", False),
        ("berth", "berth", True),
        ("berth default-scheduler", "default-scheduler", True),
    ],
)
def test_a_second_scheduler_is_not_told_to_preempt_kube_schedulers_pods(
    ask: Ask, profiles: str, of_victims: str, is_offered: bool
) -> None:
    config = {"apiVersion": API_VERSION, "kind": KIND, "profiles": [{"schedulerName": it} for it in profiles.split()]}
    Path("config.yaml").write_text(json.dumps(config))
    victims = [owned(a_pod(f"web-{it}", cpu="1500m", nodeName=it, schedulerName=of_victims)) for it in "ab"]

    def answer(priority: int) -> str:
        pod = replaced(a_pod("p", cpu="3", schedulerName="berth"), ("spec", "priority"), priority)
        Path("p.yaml").write_text(yaml.safe_dump_all([*map(a_node, "ab"), *victims, pod]))
        return ask("p p.yaml --config config.yaml --time 5m")

    assert ("is evicted" in answer(0)) == is_offered
    assert ("Unless a placeholder reserves the node" in answer(1)) == (of_victims != "berth")


def test_the_pods_of_a_custom_group_are_found_without_its_plugin(ask: Ask) -> None:
    form = CustomGroups()
    Path("g.yaml").write_text(yaml.safe_dump_all([form.group("ray", 2), *members(form, "ray", 2, schedulerName="b")]))
    found = ask("pg/ray node.yaml g.yaml")
    assert "ray-0" in found
    assert "no profile enables Coscheduling" in found
