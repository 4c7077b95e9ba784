"""Error messages and exit codes for wrong flags, files and credentials."""

import re
import socket
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import pytest
import yaml
from testkit.servers.clusters import EmbeddedCluster, RealCluster
from testkit.servers.controlplane import free_ports
from testkit.servers.scheduler import COMMAND, CONFIG_TYPE, SchedulerProcess

from berth.cli.main import COMMANDS
from berth.simulated.sandbox.certificates import make_identity
from berth.simulated.sandbox.clock_and_random import utc_now

pytestmark = pytest.mark.timeout(120)

LOG_LINE = re.compile(r"[IWEF]\d{4} ")
FORGED = {"token": "forged"}
USAGE = ["Usage: berth run [flags]", "Use 'berth run --help' for the flags."]


def complaint(*arguments: str, environment: Mapping[str, str] | None = None) -> list[str]:
    """The error message on stderr of a command that fails at once, without its log lines."""
    command = [str(COMMAND), *arguments]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False, env=environment)
    assert ended.returncode == 1
    assert ended.stdout == ""
    assert "Traceback" not in ended.stderr
    return [line for line in ended.stderr.splitlines() if not LOG_LINE.match(line)]


FLAGS: dict[str, tuple[list[str], list[str]]] = {
    "an unknown flag": (["--no-such-flag"], ["Error: unknown flag: --no-such-flag", *USAGE]),
    "a flag without its value": (["--config"], ["Error: flag needs an argument: --config", *USAGE]),
    "a word that no flag takes": (
        ["--v=2", "kube-system"],
        ['Error: "berth run" does not take any arguments, got ["kube-system"]', *USAGE],
    ),
    "an unknown command": (
        ["schedule"],
        [f"Error: unknown command 'schedule'; there are: {', '.join(COMMANDS)}, version"],
    ),
    "a kubeconfig that does not exist": (
        ["--kubeconfig=/no/such/file"],
        ["Error: kubeconfig /no/such/file: No such file or directory"],
    ),
    "a configuration that does not exist": (
        ["--config=/no/such/file"],
        ["Error: cannot read configuration file /no/such/file: No such file or directory"],
    ),
    "neither a kubeconfig nor a cluster around us": (
        ["--leader-elect=false"],
        [
            (
                "Error: in-cluster service account (/var/run/secrets/kubernetes.io/serviceaccount/token): "
                "not running in a pod, and no kubeconfig was given"
            )
        ],
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(("arguments", "said"), FLAGS.values(), ids=FLAGS)
def test_a_wrong_command_line_is_named(arguments: list[str], said: list[str]) -> None:
    assert complaint(*arguments) == said


@pytest.mark.slow
def test_an_invalid_kubeconfig_is_reported_with_the_location(tmp_path: Path) -> None:
    path = tmp_path / "kubeconfig"
    path.write_text("clusters: [\n", encoding="utf-8")
    (line,) = complaint(f"--kubeconfig={path}")
    assert line.startswith(f"Error: kubeconfig {path}: ")
    assert "line 2" in line


# If a fault may heal by itself, the scheduler waits: while a control plane boots, much is missing at first.


@pytest.fixture
def waiting(tmp_path: Path) -> Callable[..., str]:
    """Start a scheduler that has to wait. Returns its first warning, once it is clear that the process goes on."""

    def first_warning(kubeconfig: Path) -> str:
        with SchedulerProcess(tmp_path, f"--kubeconfig={kubeconfig}", "--secure-port=0") as process:
            process.wait_until("warn", lambda: "\nW" in f"\n{process.log_text()}")
            process.check()
            return next(line for line in process.log_text().splitlines() if line.startswith("W"))

    return first_warning


@pytest.mark.slow
def test_a_server_that_does_not_answer_is_named_with_its_address(waiting: Callable[..., str], tmp_path: Path) -> None:
    (port,) = free_ports(1)
    warning = waiting(a_kubeconfig(tmp_path, f"http://127.0.0.1:{port}", {}))
    assert f"http://127.0.0.1:{port}" in warning
    assert "connect to" in warning


def test_refused_credentials_are_reported_with_the_servers_message(
    waiting: Callable[..., str], real_cluster: RealCluster, tmp_path: Path
) -> None:
    plane = real_cluster.plane
    warning = waiting(a_kubeconfig(tmp_path, plane.server, FORGED, ca_file=plane.ca_file))
    assert f"{plane.server}: 401 Unauthorized: Unauthorized" in warning


def test_a_missing_permission_is_named(waiting: Callable[..., str], real_cluster: RealCluster) -> None:
    assert 'User "berth" cannot ' in waiting(real_cluster.plane.kubeconfig_for("berth"))


def test_an_unexpected_server_certificate_is_not_trusted(
    waiting: Callable[..., str], real_cluster: RealCluster, another_ca: Path, tmp_path: Path
) -> None:
    warning = waiting(a_kubeconfig(tmp_path, real_cluster.plane.server, FORGED, ca_file=another_ca))
    assert real_cluster.plane.server in warning
    assert "self-signed certificate" in warning


PROFILE = {"schedulerName": "default-scheduler"}
CONFIGURATIONS: dict[str, tuple[Any, list[str]]] = {
    "no YAML": ("profiles: [", ["yaml: "]),
    "another kind of object": ({"kind": "Pod", "apiVersion": "v1"}, ['no kind "Pod" is registered for version "v1"']),
    "a field that does not exist": ({"profilez": []}, ['unknown field "profilez"']),
    "a plugin that does not exist": (
        {"profiles": [{**PROFILE, "plugins": {"filter": {"enabled": [{"name": "NoSuchPlugin"}]}}}]},
        ["NoSuchPlugin"],
    ),
    "two profiles of one name": ({"profiles": [PROFILE, PROFILE]}, ["profiles[1].schedulerName: Duplicate value"]),
    "several faults, each with a line": (
        {"parallelism": 0, "podMaxBackoffSeconds": 0, "percentageOfNodesToScore": 101},
        ["parallelism: Invalid value: 0", "percentageOfNodesToScore: Invalid value: 101", "podMaxBackoffSeconds"],
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(("content", "said"), CONFIGURATIONS.values(), ids=CONFIGURATIONS)
def test_a_wrong_configuration_is_named_with_the_place_and_the_value(
    content: str | dict[str, Any], said: list[str], embedded_cluster: EmbeddedCluster, tmp_path: Path
) -> None:
    path = tmp_path / "config.yaml"
    if isinstance(content, dict):
        connection = {"kubeconfig": str(embedded_cluster.kubeconfig)}
        content = yaml.safe_dump({**CONFIG_TYPE, "clientConnection": connection, **content})
    path.write_text(content, encoding="utf-8")
    lines = complaint(f"--config={path}", "--secure-port=0", "--leader-elect=false")
    assert len(lines) == len(said)
    assert lines[0].startswith("Error: ")
    assert [text for text in said if not any(text in line for line in lines)] == []


@pytest.mark.slow
def test_a_port_that_is_taken_is_named(embedded_cluster: EmbeddedCluster) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        flags = [f"--kubeconfig={embedded_cluster.kubeconfig}", "--bind-address=127.0.0.1", f"--secure-port={port}"]
        (line,) = complaint(*flags)
    assert line.startswith(f"Error: listen on 127.0.0.1:{port}: Address already in use")


@pytest.mark.slow
def test_a_certificate_that_does_not_exist_is_named(embedded_cluster: EmbeddedCluster) -> None:
    (port,) = free_ports(1)
    files = ["--tls-cert-file=/no/such/file.crt", "--tls-private-key-file=/no/such/file.key"]
    kubeconfig = f"--kubeconfig={embedded_cluster.kubeconfig}"
    (line,) = complaint(kubeconfig, *files, "--bind-address=127.0.0.1", f"--secure-port={port}")
    assert line.startswith("Error: ")
    assert line.endswith(": /no/such/file.crt: No such file or directory")


def test_an_unknown_gate_is_named(embedded_cluster: EmbeddedCluster) -> None:
    kubeconfig = f"--kubeconfig={embedded_cluster.kubeconfig}"
    (line,) = complaint(kubeconfig, "--secure-port=0", "--feature-gates=NoSuchGate=true")
    assert line == "Error: --feature-gates: unrecognized feature gate: NoSuchGate"


def a_kubeconfig(folder: Path, server: str, user: Mapping[str, str], *, ca_file: Path | None = None) -> Path:
    cluster = {"server": server, **({"certificate-authority": str(ca_file)} if ca_file else {})}
    content = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "it", "cluster": cluster}],
        "users": [{"name": "it", "user": dict(user)}],
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "current-context": "it",
    }
    path = folder / "written.kubeconfig"
    path.write_text(yaml.safe_dump(content), encoding="utf-8")
    return path


@pytest.fixture
def another_ca(tmp_path: Path) -> Path:
    """An authority that signed nothing that is served here."""
    path = tmp_path / "other-ca.crt"
    path.write_bytes(make_identity(utc_now()).ca_pem)
    return path
