"""`berth dump` from files. tests/integration/test_recordings.py dumps a cluster."""

import json
from pathlib import Path

import pytest
import zstandard
from testkit.builders.config import a_document
from testkit.live import device_claims, volume_claims
from testkit.live.manifests import a_node, a_pod, a_taint, keep_apart_from
from testkit.live.pod_groups import BuiltInGroups
from testkit.live.quotas import a_gpu_node, a_quota, a_team_pod, quota_profile
from testkit.worlds import SIX_NODES, a_workload, world_of

from berth.api.json_objects import JsonObject
from berth.cli.main import main
from berth.tools.records import hidden_fields
from berth.tools.sources.files import read_files

EXAMPLE = [str(SIX_NODES / "now.yaml"), str(SIX_NODES / "indexer.yaml")]
SETS = ("ReplicaSet", "StatefulSet")
Output = pytest.CaptureFixture[str]


def dumped(folder: Path, objects: list[JsonObject], *flags: str) -> str:
    (folder / "in.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    assert main(["dump", str(folder / "in.json"), "-n", "default", "-o", str(folder / "dump"), *flags]) == 0
    return zstandard.decompress((folder / "dump").read_bytes()).decode()


@pytest.mark.slow
@pytest.mark.parametrize("flags", [[], ["--hide-names"]])
def test_a_dump_gives_the_same_answers(tmp_path: Path, flags: list[str], capsys: Output) -> None:
    file = tmp_path / "dump"
    assert main(["dump", *EXAMPLE, "-o", str(file), *flags]) == 0
    assert file.stat().st_mode & 0o777 == 0o600
    assert main(["explain", "-A", str(file)]) == 0
    assert "has 2 CPU free, although the nodes together do.\n       What to do: move 1 pod" in capsys.readouterr().out
    world = world_of(*read_files([file]).objects)
    world.add_node(world.all("Node")[0], "new")
    world.run()
    assert [each.node for each in world.history if each.what == "bound"] == ["new", "new"]  # shipper and indexer


@pytest.mark.sampled
@pytest.mark.parametrize("flags", [[], ["--hide-names"], ["--config"], ["--hide-names", "--config"]])
def test_a_dump_holds_quotas(tmp_path: Path, flags: list[str], capsys: Output) -> None:
    config = tmp_path / "config.json"
    config.write_text(json.dumps(a_document(profiles=[quota_profile()])))
    quota = {**a_quota("default", limit=1), "metadata": {"name": "acme"}}  # it is in the namespace of -n
    objects = [a_gpu_node("n1"), quota, a_team_pod("default", "runs", nodeName="n1"), a_team_pod("default", "waits")]
    text = dumped(tmp_path, objects, *(f"--config={config}" if each == "--config" else each for each in flags))
    assert ("acme" in text) == ("--hide-names" not in flags)
    assert main(["explain", "-A", str(tmp_path / "dump"), f"--config={config}"]) == 0
    assert "limit of 1 nvidia.com/gpu" in capsys.readouterr().out


def test_templates_lose_their_secrets(tmp_path: Path) -> None:
    meta = {"name": "db", "labels": {"app": "db"}, "annotations": {"note": "hunter2"}}
    container = {"name": "db", "image": "db", "args": ["hunter2"], "env": [{"name": "KEY", "value": "hunter2"}]}
    volumes = [{"name": "v", "csi": {"driver": "d.example", "volumeAttributes": {"key": "hunter2"}}}]
    template = {"metadata": meta, "spec": {"containers": [container], "volumes": volumes}}
    spec = {"selector": {"matchLabels": {"app": "db"}}, "template": template}
    devices = device_claims.a_device_claim("db")["spec"]["devices"]
    devices["config"] = [{"opaque": {"driver": "d.example", "parameters": {"key": "hunter2"}}}]
    objects = [
        {"apiVersion": "apps/v1", "kind": "Deployment", "spec": spec},
        {"apiVersion": "v1", "kind": "ConfigMap", "data": {"key": "hunter2"}},
        {"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaimTemplate", "spec": {"spec": {"devices": devices}}},
    ]
    text = dumped(tmp_path, [{**each, "metadata": meta} for each in objects])
    assert ("hunter2" in text, text.count('"manifest"') >= 3) == (False, True)


@pytest.mark.parametrize("flags", [[], ["--hide-names"]], ids=["as it is", "hidden"])
@pytest.mark.parametrize("name", ["pod-group-name", "prebuilt-workload-name", "workload-slice-name"])
def test_a_dump_keeps_the_annotations_that_name_a_kueue_workload(tmp_path: Path, name: str, flags: list[str]) -> None:
    pod = a_pod("db", nodeName="n1")
    pod["metadata"]["annotations"] = {f"kueue.x-k8s.io/{name}": "acme"}
    text = dumped(tmp_path, [a_node("n1"), pod], *flags)
    assert (f"kueue.x-k8s.io/{name}" in text, "acme" in text) == (True, not flags)


@pytest.mark.parametrize("flags", [[], ["--hide-names"]], ids=["as it is", "hidden"])
def test_a_dump_keeps_the_failure_counts_of_a_pod_and_the_protection_of_a_class(
    tmp_path: Path, flags: list[str]
) -> None:
    counts = {f"batch.kubernetes.io/job-index-{name}-count": "2" for name in ("failure", "ignored-failure")}
    prefix = "preemption-toleration.scheduling.x-k8s.io"
    protection = {f"{prefix}/minimum-preemptable-priority": "10000", f"{prefix}/toleration-seconds": "-1"}
    pod = a_pod("worker", nodeName="n1")
    pod["metadata"]["annotations"] = counts
    meta = {"name": "low", "annotations": protection}
    priority_class = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": meta, "value": 1}
    text = dumped(tmp_path, [a_node("n1"), pod, priority_class], *flags)
    assert [key for key, value in (counts | protection).items() if f'"{key}":"{value}"' not in text] == []


def acme() -> list[JsonObject]:
    groups = BuiltInGroups()
    rules: JsonObject = {"nodeSelector": {"team": "acme"}, "tolerations": [a_taint("for", "acme")]}
    node = a_node("acme-1", labels={"team": "acme"})
    return [
        node | {"spec": {"taints": [a_taint("for", "acme")]}},
        volume_claims.a_class("acme"),
        volume_claims.a_volume("acme", "acme", "acme-1"),
        volume_claims.a_claim("acme", "acme"),
        device_claims.a_device_class(),
        device_claims.a_slice("acme-1", "acme-gpu"),
        device_claims.a_device_claim("acme"),
        groups.group("acme", 1),
        *(a_pod(f"acme-{name}", cpu="2", labels={"app": "acme"}, nodeName="acme-1") for name in "ba"),
        volume_claims.a_pod_with("acme-db", "acme", cpu="1", priority=1, **rules),
        device_claims.a_pod_with("acme-ml", "acme", **rules),
        groups.join(a_pod("acme-job", affinity=keep_apart_from("acme", "team"), **rules), "acme"),
    ]


@pytest.mark.slow
def test_no_name_is_left(tmp_path: Path, capsys: Output) -> None:
    assert "acme" not in dumped(tmp_path, acme(), "--hide-names")
    assert "the same for 3 waiting pods.\n  default/acme-db is now n" in capsys.readouterr().err


@pytest.mark.slow
def test_names_that_change_a_decision_are_an_error(
    tmp_path: Path, capsys: Output, monkeypatch: pytest.MonkeyPatch
) -> None:
    dumped(tmp_path, acme())
    monkeypatch.setattr(hidden_fields, "_TERM_FIELDS", {"key"})
    assert main(["dump", str(tmp_path / "dump"), "--hide-names", "-o", str(tmp_path / "hidden")]) == 1
    assert "would change the decision for the pod default/acme-db" in capsys.readouterr().err
    assert not (tmp_path / "hidden").exists()


@pytest.mark.slow
def test_a_recording_can_be_dumped(tmp_path: Path) -> None:
    """Its ReplicaSets and StatefulSets have only a selector."""
    sets = [{**a_workload(kind, kind.lower()), "spec": {"selector": {"matchLabels": {"a": "b"}}}} for kind in SETS]
    exported = [each | {"metadata": each["metadata"] | {"uid": each["kind"]}} for each in sets]
    dumped(tmp_path, [*read_files(EXAMPLE).objects, *exported])
    assert main(["dump", str(tmp_path / "dump"), "-o", str(tmp_path / "again")]) == 0
    world = world_of(*read_files([tmp_path / "again"]).objects)
    assert all(world.get(kind, "default", kind.lower()) for kind in SETS)
    assert [each.key for each in world.waiting()] == ["default/indexer"]
