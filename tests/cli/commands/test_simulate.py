import re
from pathlib import Path

import pytest
import yaml
from testkit.simulations import ANEW, printed
from testkit.worlds import a_workload

from berth.api.json_objects import replaced
from berth.testing import an_object

PAGE = (Path(__file__).parents[3] / "docs" / "tools" / "capacity.md").read_text("utf-8")
EXAMPLES = dict(re.findall(r"^\$ berth simulate ([^\n]*)\n(.*?)```", PAGE, re.DOTALL | re.MULTILINE))
ERRORS = {
    "--set pod/wbe:cpu=1": "--set pod/wbe:cpu=1: want a name or a pattern that matches",
    "--set cpu=1": "want KIND/NAME:FIELD=VALUE",
    "--remove shipper": "--remove: want KIND/NAME",
    "--remove ds/web": "--remove ds/web: want a name",
    "--drain node-7": "--drain node-7: want a name",
    "--add-nodes gpu=1": "want the name of a node of the sources, got 'gpu'",
    "--nodes-after 1m": "needs --add-nodes",
    "--until-full now.yaml": "--until-full now.yaml: want one of Pod",
    "-o svg": "-o svg plots time: want the annotation berth.dev/runs-for",
    "--history --make-room web-1": "do not go with a plan of moves",
    "-o xml": "got 'xml'",
    "absent.yaml": "absent.yaml: No such file",
}


@pytest.mark.slow
def test_the_page_on_capacity_shows_real_output() -> None:
    assert len(EXAMPLES) >= 5
    for arguments, shown in EXAMPLES.items():
        assert re.search(re.escape(shown).replace("…", ".*"), printed(arguments.replace("'", "")), re.DOTALL)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("flags", ERRORS)
def test_bad_input_is_named(flags: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert printed(f"now.yaml {flags}", code=1) == ""
    assert ERRORS[flags] in capsys.readouterr().err


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("containers", ["main", [], [{"name": "c", "resources": {"requests": {"cpu": "x"}}}]])
@pytest.mark.parametrize("flags", ["--set deploy/app:cpu=1", "--until-full"])
def test_a_malformed_workload_is_named(flags: str, containers: object, capsys: pytest.CaptureFixture[str]) -> None:
    app = replaced(a_workload("Deployment", "app"), ("spec", "template", "spec", "containers"), containers)
    printed(f"now.yaml {flags}", app, code=1)
    assert "Deployment default/app" in capsys.readouterr().err


@pytest.mark.slow
def test_the_exit_code_tells_if_a_pod_waits_with_any_configuration() -> None:
    printed(f"{ANEW} --fail-if-waiting --config pack.yaml", code=0)
    printed(f"{ANEW} --fail-if-waiting --config pack.yaml --config default", code=3)


@pytest.mark.parametrize(("label", "has_note"), [("scheduling.x-k8s.io/pod-group", True), ("app", False)])
def test_a_member_that_is_placed_without_its_group_gets_a_note(label: str, has_note: bool) -> None:
    member = {
        **an_object("v1", "Pod", "member"),
        "metadata": {"name": "member", "labels": {label: "job"}},
        "spec": {"containers": [{"name": "main", "image": "worker"}]},
    }
    assert ("no profile enables Coscheduling" in printed("now.yaml", member)) is has_note


def test_yaml_has_the_versioned_document() -> None:
    assert yaml.safe_load(printed("indexer.yaml -o yaml"))["version"] == 2


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job"])
def test_a_workload_that_cannot_create_its_pods_fails_the_check(kind: str) -> None:
    app = a_workload(kind, "app", pod={"priorityClassName": "absent"})
    assert printed("now.yaml --fail-if-waiting", app, code=3).startswith("Some pods cannot be created")
    assert printed(f"now.yaml --fail-if-waiting --remove {kind}/app", app).startswith("No pod waits.")


ONLY_MINIMUM = "autoscaler, except for the minimum, which berth simulate and berth size apply"


@pytest.mark.parametrize(
    ("version", "kind", "words"),
    [
        ("v1", "ResourceQuota", "object that would limit or scale pods"),
        ("autoscaling/v2", "HorizontalPodAutoscaler", ONLY_MINIMUM),
        ("keda.sh/v1alpha1", "ScaledObject", ONLY_MINIMUM),
    ],
)
def test_a_manifest_that_would_change_the_number_of_pods_gets_a_note(version: str, kind: str, words: str) -> None:
    manifest = an_object(version, kind, "app", namespace="default")
    assert f"1 {words} ({kind} default/app)" in printed("now.yaml", manifest)


def test_a_kind_may_have_its_group_as_kubectl_prints_it() -> None:
    assert printed("now.yaml --set replicaset.apps/web:replicas=31").startswith("36 pods run, and 1 waits.")


@pytest.mark.slow
def test_a_workload_that_is_not_simulated_fails_the_check(capsys: pytest.CaptureFixture[str]) -> None:
    cache = an_object("ray.io/v1", "RayCluster", "main", namespace="default")
    assert printed("now.yaml --fail-if-waiting", cache, code=3).startswith("No pod waits, but 1 workload could not be")
    assert "cannot check RayCluster default/main. --allow-unplayed" in capsys.readouterr().err
    document = yaml.safe_load(printed("now.yaml --fail-if-waiting --allow-unplayed -o yaml", cache))
    assert document["notPlayed"] == ["RayCluster default/main"]


RULE = an_object("example.com/v1", "Rule", "main")
RUNNER = RULE | {"spec": {"workers": [{"template": a_workload("Job", "a")["spec"]["template"]}]}}
UNKNOWN_KINDS = {
    "without a pod template it passes": (RULE, "", 0),
    "unless kinds are strict": (RULE, "--strict-kinds", 3),
    "which --allow-unplayed does not undo": (RULE, "--strict-kinds --allow-unplayed", 3),
    "but a declaration does": (RULE, "--strict-kinds --no-pods-from=Rule.example.com", 0),
    "with a pod template it fails": (RUNNER, "", 3),
    "unless it is declared": (RUNNER, "--no-pods-from=rule.example.com", 0),
    "in its own group": (RUNNER, "--no-pods-from=Rule.example.org", 3),
    "or unplayed workloads are allowed": (RUNNER, "--allow-unplayed", 0),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("obj", "flags", "code"), UNKNOWN_KINDS.values(), ids=UNKNOWN_KINDS)
def test_an_unknown_kind_is_noted_and_may_fail_the_check(obj, flags, code, capsys) -> None:
    assert "(Rule.example.com)" in printed(f"now.yaml --fail-if-waiting {flags}", obj, code=code)
    assert capsys.readouterr().err.endswith("If none does, add --no-pods-from=Rule.example.com\n") == bool(code)


def test_strict_kinds_are_not_ignored_without_the_check(capsys: pytest.CaptureFixture[str]) -> None:
    printed("now.yaml --strict-kinds", code=1)
    assert "--strict-kinds needs --fail-if-waiting" in capsys.readouterr().err


def test_a_cron_job_is_named_but_passes_the_check() -> None:
    spec = {"schedule": "@daily", "jobTemplate": {"spec": a_workload("Job", "a")["spec"]}}
    nightly = {**an_object("batch/v1", "CronJob", "nightly"), "spec": spec}
    assert printed("now.yaml --fail-if-waiting", nightly).startswith("No pod waits, but 1 workload could not be")
