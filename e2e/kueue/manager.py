"""Installs Kueue into a `ControlPlane`, and runs its manager on loopback.

Its definitions, webhooks and configuration are those of its release, without the visibility server, which writes to a
fixed path.
"""

import base64
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import yaml
from e2e.kueue.build import MANAGER
from testkit.live.kueue import a_flavor
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.controlplane import LOOPBACK, POLL_S, ControlPlane, ControlPlaneError, ServerProcess, free_ports

from berth.api.json_objects import JsonObject, merge_patch

_NAMESPACE: Final = "kueue-system"
_SERVICE: Final = "kueue-webhook-service"
_SECRET: Final = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "kueue-webhook-server-cert"}}
_CONVERTED: Final = ("clusterqueues", "cohorts", "localqueues", "multikueueclusters", "workloads")
_START_S: Final = 180.0


@contextmanager
def running_kueue(plane: ControlPlane) -> Iterator[ServerProcess]:
    """Run the manager until the block ends. The cluster has one ResourceFlavor then. Its webhooks stay afterwards.

    Raises:
        AssetsError, ControlPlaneError: it cannot be built, or does not start.
    """
    program = MANAGER.ensure()
    manifests = MANAGER.sources() / "config" / "components"
    api = plane.client()
    webhook_port, health_port = free_ports(2)
    secret = merge_patch(_SECRET, {"metadata": {"namespace": _NAMESPACE}})
    for each in (*_namespace_and_service(), secret, *_definitions(manifests, webhook_port)):
        api.create(each)
    for each in _webhooks(manifests, webhook_port):
        api.create(each)
    certificates = plane.folder / "kueue-certificates"
    certificates.mkdir()
    changes = {
        "webhook": {"host": LOOPBACK, "port": webhook_port, "certDir": str(certificates)},
        "health": {"healthProbeBindAddress": f"{LOOPBACK}:{health_port}"},
        "metrics": {"bindAddress": "0"},
        "leaderElection": {"leaderElect": False},
        "clientConnection": {"qps": -1},  # the schedulers beside it have no limit either
        "integrations": {"frameworks": ["batch/job", "pod", "deployment", "statefulset"]},
        "featureGates": {"VisibilityOnDemand": False},
    }
    config = plane.folder / "kueue.yaml"
    config.write_text(yaml.safe_dump(merge_patch(_read(manifests / "manager/controller_manager_config.yaml"), changes)))
    command = [str(program), f"--config={config}", f"--kubeconfig={plane.admin_kubeconfig}"]
    manager = ServerProcess("kueue", command, plane.folder / "kueue.log", plane.process_group)
    try:
        _wait_until_it_serves(api, manager, object_path(secret), certificates)
        yield manager
    finally:
        manager.kill()


def _wait_until_it_serves(api: ApiClient, manager: ServerProcess, secret_path: str, certificates: Path) -> None:
    """Mount the certificate that the manager writes to its Secret, as a kubelet would, and try a webhook."""
    until = time.monotonic() + _START_S
    refusal = ""
    while time.monotonic() < until:
        manager.check()
        for name, text in sorted(api.get(secret_path).get("data", {}).items(), reverse=True):  # tls.key before tls.crt
            if not (certificates / name).exists():
                (certificates / name).write_bytes(base64.b64decode(text))
        try:
            api.create(a_flavor())
        except ApiError as error:
            refusal = str(error)
            time.sleep(10 * POLL_S)
        else:
            return
    raise ControlPlaneError(f"Kueue does not serve after {_START_S:g} s: {refusal}\n{manager.log_tail()}")


def _namespace_and_service() -> Iterator[JsonObject]:
    yield {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": _NAMESPACE}}
    metadata = {"name": _SERVICE, "namespace": _NAMESPACE}
    spec = {"type": "ExternalName", "externalName": LOOPBACK}
    yield {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def _definitions(manifests: Path, port: int) -> Iterator[JsonObject]:
    for path in sorted(manifests.glob("crd/bases/*.yaml")):
        definition = _read(path)
        if definition["spec"]["names"]["plural"] in _CONVERTED:
            webhook = {"clientConfig": _client_config("/convert", port), "conversionReviewVersions": ["v1"]}
            definition["spec"]["conversion"] = {"strategy": "Webhook", "webhook": webhook}
        yield definition


def _webhooks(manifests: Path, port: int) -> Iterator[JsonObject]:
    for each in yaml.safe_load_all((manifests / "webhook/manifests.yaml").read_text(encoding="utf-8")):
        each["metadata"]["name"] = f"kueue-{each['metadata']['name']}"
        for webhook in each["webhooks"]:
            webhook["clientConfig"] = _client_config(webhook["clientConfig"]["service"]["path"], port)
        yield each


def _client_config(path: str, port: int) -> JsonObject:
    return {"service": {"namespace": _NAMESPACE, "name": _SERVICE, "path": path, "port": port}}


def _read(path: Path) -> JsonObject:
    found: JsonObject = yaml.load(path.read_text(encoding="utf-8"), yaml.CSafeLoader)  # the largest has 20,000 lines
    return found
