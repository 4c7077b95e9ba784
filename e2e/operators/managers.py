"""Installs the operators of ``build.py`` into a `ControlPlane`, and runs their managers on loopback.

Their definitions and webhooks are those of their releases. Volcano's definitions must be installed before.
The training operator's webhooks only validate, and are left out. So is the Spark operator's webhook server, which
cannot be restricted to loopback, and which its chart makes optional.
"""

import base64
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

import yaml
from e2e.gobuild import ModuleProgram
from e2e.operators.build import JOB_SET, KUBERAY, LEADER_WORKER_SET, SPARK_OPERATOR, TRAINER, TRAINING_OPERATOR
from e2e.operators.spark import spark_environment
from e2e.volcano.manager import install_definitions
from testkit.servers.client import ApiClient, ApiError
from testkit.servers.controlplane import LOOPBACK, POLL_S, ControlPlane, ControlPlaneError, ServerProcess, free_ports

from berth.api.json_objects import JsonObject
from berth.process.runtime.serving import certificate_maker

_START_S: Final = 120.0
_CERTIFICATE: Final = b"-----BEGIN CERTIFICATE-----"
_TRAINING_CERTIFICATES: Final = Path("/tmp/k8s-webhook-server/serving-certs")  # noqa: S108 - fixed in its source


@contextmanager
def running_operators(plane: ControlPlane, ray_proxy: str) -> Iterator[list[ServerProcess]]:
    """Run the managers until the block ends. KubeRay asks the URL *ray_proxy* in place of Ray's dashboards.

    Raises:
        AssetsError, ControlPlaneError: one cannot be built, or does not start.
    """
    with ExitStack() as stack:
        managers = []
        kuberay = partial(_kuberay, proxy=ray_proxy)
        # Trainer needs JobSet's definitions.
        for start in (kuberay, _leader_worker_set, _job_set, _training_operator, _trainer, _spark_operator):
            manager, health_port = start(plane)
            stack.callback(manager.kill)
            _wait_until_ready(manager, health_port)
            managers.append(manager)
        yield managers


def _kuberay(plane: ControlPlane, proxy: str) -> tuple[ServerProcess, int]:
    install_definitions(plane.client(), sorted(KUBERAY.sources().glob("config/crd/bases/*.yaml")))
    (health_port,) = free_ports(1)
    command = [
        *("env", f"HTTP_PROXY={proxy}", "NO_PROXY=", "no_proxy=", str(KUBERAY.ensure())),
        f"--kubeconfig={plane.admin_kubeconfig}",
        f"--health-probe-bind-address={LOOPBACK}:{health_port}",
        *("--batch-scheduler=volcano", "--enable-leader-election=false", "--metrics-addr=0"),
    ]
    return ServerProcess("kuberay", command, plane.folder / "kuberay.log", plane.process_group), health_port


def _leader_worker_set(plane: ControlPlane) -> tuple[ServerProcess, int]:
    config = {
        "apiVersion": "config.lws.x-k8s.io/v1alpha1",
        "gangSchedulingManagement": {"schedulerProvider": "volcano"},
    }
    return _with_webhooks(plane, LEADER_WORKER_SET, "config", "leaderworkerset.sigs.k8s.io/name", config)


def _job_set(plane: ControlPlane) -> tuple[ServerProcess, int]:
    config = {"apiVersion": "config.jobset.x-k8s.io/v1alpha1"}
    return _with_webhooks(plane, JOB_SET, "config/components", "jobset.sigs.k8s.io/jobset-name", config)


def _training_operator(plane: ControlPlane) -> tuple[ServerProcess, int]:
    """It starts its controllers only once it has the Secret and the files of a certificate."""
    api = plane.client()
    install_definitions(api, sorted(TRAINING_OPERATOR.sources().glob("manifests/base/crds/kubeflow.org_*.yaml")))
    metadata = {"name": "training-operator-webhook-cert", "namespace": "kubeflow"}
    api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kubeflow"}})
    api.create({"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
    _write_certificate(_TRAINING_CERTIFICATES)
    webhook_port, health_port = free_ports(2)
    command = [
        *("env", "TMPDIR=/tmp", str(TRAINING_OPERATOR.ensure())),
        f"--kubeconfig={plane.admin_kubeconfig}",
        f"--health-probe-bind-address={LOOPBACK}:{health_port}",
        f"--webhook-server-port={webhook_port}",
        *("--gang-scheduler-name=volcano", "--metrics-bind-address=0"),
    ]
    return ServerProcess("training", command, plane.folder / "training.log", plane.process_group), health_port


def _trainer(plane: ControlPlane) -> tuple[ServerProcess, int]:
    """It has no setting for the folder of its certificate, and looks below TMPDIR."""
    api = plane.client()
    webhook_port, health_port = free_ports(2)
    folder = plane.folder / TRAINER.family
    certificate = _write_certificate(folder / "k8s-webhook-server/serving-certs")
    sources = TRAINER.sources() / "manifests/base"
    install_definitions(api, sorted(sources.glob("crds/trainer.kubeflow.org_*.yaml")))
    for each in _webhooks_on_loopback(TRAINER, sources, webhook_port, certificate):
        api.create(each)
    config = {
        "apiVersion": "config.trainer.kubeflow.org/v1alpha1",
        "kind": "Configuration",
        "webhook": {"host": LOOPBACK, "port": webhook_port},
        "health": {"healthProbeBindAddress": f"{LOOPBACK}:{health_port}"},
        "metrics": {"bindAddress": "0"},
        "certManagement": {"enable": False},
    }
    path = folder / "config.yaml"
    path.write_text(yaml.safe_dump(config), encoding="utf-8")
    command = [
        *("env", f"TMPDIR={folder}", str(TRAINER.ensure())),
        *(f"--config={path}", f"--kubeconfig={plane.admin_kubeconfig}"),
    ]
    return ServerProcess(TRAINER.family, command, folder / "manager.log", plane.process_group), health_port


def _spark_operator(plane: ControlPlane) -> tuple[ServerProcess, int]:
    """It runs the real spark-submit for each SparkApplication."""
    api = plane.client()
    install_definitions(api, sorted(SPARK_OPERATOR.sources().glob("config/crd/bases/*.yaml")))
    # The operator exits if discovery lacks its kind, and discovery can lag behind the kind's own endpoint.
    api.wait_for(
        "/apis/sparkoperator.k8s.io/v1beta2",
        lambda found: any(each["kind"] == "SparkApplication" for each in found["resources"]),
    )
    (health_port,) = free_ports(1)
    command = [
        *("env", *(f"{name}={value}" for name, value in spark_environment(plane).items())),
        *(str(SPARK_OPERATOR.ensure()), "controller", "start", "--enable-batch-scheduler"),
        f"--kubeconfig={plane.admin_kubeconfig}",
        f"--health-probe-bind-address={LOOPBACK}:{health_port}",
    ]
    log = plane.folder / "spark-operator.log"
    return ServerProcess(SPARK_OPERATOR.family, command, log, plane.process_group), health_port


def _write_certificate(folder: Path) -> bytes:
    """Write a key and a certificate for loopback. Returns the certificate."""
    key, begin, rest = certificate_maker.make([LOOPBACK], datetime.now(UTC)).partition(_CERTIFICATE)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "tls.key").write_bytes(key)
    (folder / "tls.crt").write_bytes(begin + rest)
    return begin + rest


def _webhooks_on_loopback(program: ModuleProgram, manifests: Path, port: int, certificate: bytes) -> list[JsonObject]:
    """Return a release's webhook configurations, with a local *port* in place of their Service."""
    configurations = list(yaml.safe_load_all((manifests / "webhook/manifests.yaml").read_text(encoding="utf-8")))
    for each in configurations:
        each["metadata"]["name"] = f"{program.family}-{each['metadata']['name']}"
        for webhook in each["webhooks"]:
            url = f"https://{LOOPBACK}:{port}{webhook['clientConfig']['service']['path']}"
            webhook["clientConfig"] = {"url": url, "caBundle": base64.b64encode(certificate).decode()}
    return configurations


def _with_webhooks(
    plane: ControlPlane, program: ModuleProgram, manifests: str, pod_label: str, config: JsonObject
) -> tuple[ServerProcess, int]:
    """Start a manager whose webhooks for pods concern only those with the *pod_label*."""
    api = plane.client()
    webhook_port, health_port = free_ports(2)
    folder = plane.folder / program.family
    certificate = _write_certificate(folder)
    sources = program.sources() / manifests
    install_definitions(api, sorted(sources.glob("crd/bases/*.yaml")))
    for each in _webhooks_on_loopback(program, sources, webhook_port, certificate):
        for webhook in each["webhooks"]:
            if webhook["rules"][0]["resources"] == ["pods"]:
                webhook["objectSelector"] = {"matchExpressions": [{"key": pod_label, "operator": "Exists"}]}
        api.create(each)
    settings = {
        "kind": "Configuration",
        "webhook": {"host": LOOPBACK, "port": webhook_port, "certDir": str(folder)},
        "health": {"healthProbeBindAddress": f"{LOOPBACK}:{health_port}"},
        "metrics": {"bindAddress": "0"} | ({"certDir": str(folder)} if program is JOB_SET else {}),
        "leaderElection": {"leaderElect": False},
        "internalCertManagement": {"enable": False},
    }
    path: Path = folder / "config.yaml"
    path.write_text(yaml.safe_dump(config | settings), encoding="utf-8")
    command = [str(program.ensure()), f"--config={path}", f"--kubeconfig={plane.admin_kubeconfig}"]
    return ServerProcess(program.family, command, folder / "manager.log", plane.process_group), health_port


def _wait_until_ready(manager: ServerProcess, health_port: int) -> None:
    health = ApiClient(f"http://{LOOPBACK}:{health_port}")
    until = time.monotonic() + _START_S
    refusal = ""
    while time.monotonic() < until:
        manager.check()
        try:
            health.request("GET", "/readyz")
        except (OSError, ApiError) as error:
            refusal = str(error)
            time.sleep(4 * POLL_S)
        else:
            return
    raise ControlPlaneError(f"{manager.name} is not ready after {_START_S:g} s: {refusal}\n{manager.log_tail()}")
