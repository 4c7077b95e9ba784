import json
import logging
import os
from argparse import ArgumentParser, Namespace
from pathlib import Path

import pytest
from testkit.fakes.http_api import Answer, FakeServer, status_answer
from testkit.live import manifests
from testkit.worlds import SIX_NODES

from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.connection_flags import connection_of
from berth.cli.flags.copy_options import copy_options, rules_of
from berth.cli.flags.shared_flags import add_world_options
from berth.core.batch.quotas import quota_status
from berth.core.config.types import API_VERSION, KIND
from berth.kube.errors import UnauthorizedError
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import Snapshot
from berth.testing import a_node, a_pod, a_pod_group
from berth.testing.world_api import manifest_of
from berth.tools.copies.copy_configs import config_for, config_of_copy
from berth.tools.copies.reading import read_sources


def flags(*words: str) -> Namespace:
    parser = ArgumentParser()
    add_world_options(parser)
    return parser.parse_args(words)


def test_the_files_of_kubeconfig_are_merged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    contexts = [{"name": name, "context": {"cluster": "c", "namespace": f"of-{name}"}} for name in "ab"]
    clusters = [{"name": "c", "cluster": {"server": "http://127.0.0.1:1"}}]
    (tmp_path / "1").write_text(json.dumps({"current-context": "a", "clusters": clusters}))
    (tmp_path / "2").write_text(json.dumps({"current-context": "b", "contexts": contexts}))
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(str(tmp_path / name) for name in "012"))
    assert [connection_of(flags(*each)).namespace() for each in ([], ["--context=b"], ["-nx"])] == ["of-a", "of-b", "x"]


@pytest.mark.parametrize(
    ("source", "flag", "error"),
    [
        ("live", "-nx", "no cluster: there is no kubeconfig /absent"),
        ("live", "--as-group=g", "--as-group g needs --as"),
        ("\x1b[2J", "-nx", r"\x1b[2J: No such file"),
        (str(SIX_NODES), "--config=/absent", "cannot read configuration file /absent"),
        (str(SIX_NODES), "--emulated-version=9.9", "9.9"),
        (str(SIX_NODES), "--feature-gates=Nothing", "Nothing"),
    ],
)
def test_bad_input_ends_with_an_error(
    source: str, flag: str, error: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def command() -> int:
        config_for(rules_of(flags(flag)), read_sources(copy_options(flags(flag), [source])))
        return 0

    monkeypatch.setenv("KUBECONFIG", "/absent")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    assert exit_code_of(command) == 1
    assert error in capsys.readouterr().err


@pytest.mark.parametrize("version", ["1.36", "1.37"])
def test_a_pod_group_switches_its_gates_on(version: str) -> None:
    snapshot = Snapshot(
        [a_pod_group(min_count=2), manifest_of(a_node()), manifest_of(a_pod(group="job"))], version=version
    )
    world = SimulatedCluster(snapshot, config_for(rules_of(flags()), snapshot))
    world.run()
    assert len(world.waiting()) == 1
    world.put(manifest_of(a_pod("second", group="job")))
    world.run()
    assert world.waiting() == []


def test_the_configuration_of_the_source_counts_but_its_extenders_are_not_asked() -> None:
    managed = [{"name": "a.b/c", "ignoredByScheduler": True}]
    extender = {"urlPrefix": "http://127.0.0.1:1", "filterVerb": "f", "bindVerb": "b", "managedResources": managed}
    config = {"apiVersion": API_VERSION, "kind": KIND, "extenders": [extender]}
    snapshot = Snapshot([manifest_of(a_node()), manifest_of(a_pod(requests={"a.b/c": "1"}))], config=config)
    world = SimulatedCluster(snapshot, config_for(rules_of(flags()), snapshot))
    world.run()
    assert world.waiting() == []
    assert world.notes[0].startswith("Extenders were not asked.")
    assert not config_for(rules_of(flags("--config=default")), snapshot).config.extenders


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("files", [[], ["default"], ["own.yaml"], ["own.yaml", "default"]])
@pytest.mark.parametrize(
    "plugins", [{}, {"queueSort": {"enabled": [{"name": "Coscheduling"}], "disabled": [{"name": "*"}]}}]
)
def test_the_copy_of_a_second_scheduler_has_the_default_rules_for_kube_schedulers_pods(
    plugins: dict[str, object], files: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    profile = {"schedulerName": "berth", "plugins": {**plugins, "filter": {"disabled": [{"name": "NodeResourcesFit"}]}}}
    config = {"apiVersion": API_VERSION, "kind": KIND, "profiles": [profile]}
    monkeypatch.chdir(tmp_path)
    Path("own.yaml").write_text(json.dumps(config))
    pods = manifests.a_pod("small"), manifests.a_pod("big", cpu="99"), manifests.a_pod("own", schedulerName="berth")
    snapshot = Snapshot([manifests.a_node("n"), *pods], config=None if "own.yaml" in files else config)
    world = SimulatedCluster(
        snapshot, config_of_copy(rules_of(flags(*(f"--config={each}" for each in files))), snapshot)
    )
    world.run()
    assert list(world.cluster.unscheduled) == ["default/big"]
    assert bool(world.notes) == (files == ["own.yaml"])


def write_kubeconfig(file: Path, current: str, user: str, **servers: str) -> str:
    """Returns the flag. Tokens are not sent without TLS, so the impersonated *user* stands for the credentials."""
    config = {
        "current-context": current,
        "contexts": [{"name": name, "context": {"cluster": name, "user": "me"}} for name in servers],
        "clusters": [{"name": name, "cluster": {"server": url}} for name, url in servers.items()],
        "users": [{"name": "me", "user": {"as": user}}],
    }
    file.write_text(json.dumps(config))
    return f"--kubeconfig={file}"


@pytest.mark.parametrize("current", ["a", "b"])
async def test_renewed_credentials_are_of_the_first_context_and_are_kept(tmp_path: Path, current: str) -> None:
    async with FakeServer().running() as a, FakeServer().running() as b:
        a.on("GET", "/version", Answer(), status_answer(401), Answer())
        connection = connection_of(flags(write_kubeconfig(tmp_path / "config", "a", "old", a=a.url, b=b.url)))
        for _ in range(3):
            async with connection.session() as session:
                await session.request("GET", "/version")
            write_kubeconfig(tmp_path / "config", current, "new", a=a.url, b=b.url)
    assert [each.headers["Impersonate-User"] for each in a.seen] == ["old", "old", "new", "new"]


async def test_a_replaced_kubeconfig_leads_to_no_other_cluster(tmp_path: Path) -> None:
    async with FakeServer().running() as a, FakeServer().running() as b:
        a.on("GET", "/version", status_answer(401))
        connection = connection_of(flags(write_kubeconfig(tmp_path / "config", "a", "me", a=a.url)))
        async with connection.session() as session:
            write_kubeconfig(tmp_path / "config", "a", "me", a=b.url)
            with pytest.raises(UnauthorizedError):
                await session.request("GET", "/version")
    assert b.seen == []


def test_the_faults_of_quotas_are_not_logged_beside_the_answer(monkeypatch, capsys):
    monkeypatch.setattr(logging.getLogger("berth.core"), "propagate", False)  # pytest's handlers would take the line
    exit_code_of(lambda: logging.getLogger(quota_status.__name__).warning("a bad queue") or 0)
    assert not capsys.readouterr().err
