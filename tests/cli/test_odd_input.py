"""All commands that read files or a cluster, with input that another person may have written."""

import json
from pathlib import Path

import pytest
from testkit.live.device_claims import DRIVER, a_device_claim, a_device_class, a_pod_with, a_slice, wipe
from testkit.live.manifests import a_node
from testkit.servers.client import ApiClient
from testkit.servers.controlplane import ControlPlane

from berth.cli.main import main

CLUSTER = [a_node("n1"), a_device_class(), a_slice("n1", "gpu-0"), a_pod_with("p", "usual")]


def nested(depth: int) -> str:
    return '{"a":' * depth + "1" + "}" * depth


def claim_json(name: str, parameters: str) -> str:
    claim = a_device_claim(name)
    claim["spec"]["devices"]["config"] = [{"opaque": {"driver": DRIVER, "parameters": "HERE"}}]
    return json.dumps(claim).replace('"HERE"', parameters)


PARAMETERS = {"usual": '{"shared": true}', "deep": nested(700), "half": r'{"a": "\ud800"}'}
WITH_PARAMETERS = [claim_json(*each) for each in PARAMETERS.items()]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("text", [nested(700), nested(5000), "- " * 700, "- " * 5000], ids=lambda text: str(len(text)))
@pytest.mark.parametrize("command", ["config check", "explain p --kubeconfig", "simulate", "move", "replay"])
def test_a_deeply_nested_file_gets_an_error_with_its_name(
    command: str, text: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "odd.yaml").write_text(text)
    assert main([*command.split(), str(tmp_path / "odd.yaml")]) == 1
    assert "odd.yaml" in "".join(capsys.readouterr())


def test_a_file_may_have_any_parameters_for_drivers(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "all.json").write_text("\n".join([*map(json.dumps, CLUSTER), *WITH_PARAMETERS]))
    assert main(["simulate", str(tmp_path)]) == 0
    assert "No pod waits." in capsys.readouterr().out


def test_a_cluster_may_have_any_parameters_for_drivers(
    real_api: ApiClient, control_plane: ControlPlane, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    live = f"--kubeconfig={control_plane.admin_kubeconfig}"
    dump = str(tmp_path / "dump.zst")
    try:
        for obj in (*CLUSTER, *map(json.loads, WITH_PARAMETERS)):
            real_api.create(obj)
        assert main(["dump", "-o", dump, live]) == 0
        for source in (live, dump):
            assert main(["explain", "p", source]) == 0
            assert "would go to n1" in capsys.readouterr().out
    finally:
        wipe(real_api)
