"""Runs in the container image while it is built, and fails if the image lacks anything that Berth needs.

Starts the scheduler with the command that kubeadm writes into its manifest, and waits until it has placed two pods. One
of them claims a device that a CEL expression selects. The API server is Berth's own sandbox. Python leaves the bytecode
of all modules that this needs. After that, imports all other modules, and runs the demo.
"""

import importlib
import json
import os
import pkgutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any

import berth
from berth.simulated.sandbox.nodes.hollow import zoned_nodes
from berth.simulated.sandbox.sandbox import Endpoint, SandboxOptions, SandboxProcess

DEADLINE_S = 300.0  # the bytecode is written meanwhile, perhaps in an emulator
POLL_S = 0.2
KUBECONFIG_FLAGS = ("authentication-kubeconfig", "authorization-kubeconfig", "kubeconfig")  # as in kubeadm's manifest
SELECTOR = 'device.driver == "driver.example" && device.attributes["driver.example"].model.find("a[0-9]+") == "a100"'
DEVICES = "/apis/resource.k8s.io/v1"
PODS = "/api/v1/namespaces/default/pods"
CONTAINER = {"name": "main", "image": "registry.example/web:1", "resources": {"requests": {"cpu": "100m"}}}


def objects(node: str) -> dict[str, dict[str, Any]]:
    """What to create, by path: a device on *node*, and a pod with and one without a claim of it."""
    device = {"name": "gpu-0", "attributes": {"model": {"string": "a100"}}}
    pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
    exactly = {"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": 1}
    container = {**CONTAINER, "resources": {"claims": [{"name": "gpu"}]}}
    claims = [{"name": "gpu", "resourceClaimName": "gpu"}]
    return {
        f"{DEVICES}/deviceclasses": _object("gpu", selectors=[{"cel": {"expression": SELECTOR}}]),
        f"{DEVICES}/resourceslices": _object(
            "slice", driver="driver.example", pool=pool, nodeName=node, devices=[device]
        ),
        f"{DEVICES}/namespaces/default/resourceclaims": _object(
            "gpu", devices={"requests": [{"name": "gpu", "exactly": exactly}]}
        ),
        f"{PODS}?plain": _object("plain", containers=[CONTAINER]),
        f"{PODS}?device": _object("device", containers=[container], resourceClaims=claims),
    }


def _object(name: str, **spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": name}, "spec": spec}


def call(endpoint: Endpoint, path: str, body: dict[str, Any] | None = None) -> Any:
    """Read *path* of the API server, or create *body* there."""
    headers = {"Authorization": f"Bearer {endpoint.token}", "Content-Type": "application/json"}
    data = json.dumps(body).encode() if body else None
    request = urllib.request.Request(endpoint.url + path, data, headers)  # noqa: S310 - the sandbox's own address
    with urllib.request.urlopen(request) as answer:  # noqa: S310 - the same
        return json.load(answer)


def placements(endpoint: Endpoint) -> dict[str, str]:
    """The node of each pod that has one."""
    pods = call(endpoint, PODS)["items"]
    return {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in pods if pod["spec"].get("nodeName")}


def place_pods() -> None:
    """Run a scheduler until it has placed all pods.

    Raises:
        SystemExit: a pod was not placed, or the scheduler is not healthy.
    """
    with tempfile.TemporaryDirectory() as folder, socket.create_server(("127.0.0.1", 0)) as free:
        kubeconfig = Path(folder) / "kubeconfig"
        port = free.getsockname()[1]
        free.close()
        nodes = tuple(zoned_nodes(3))
        with SandboxProcess(SandboxOptions(nodes=nodes, kubeconfig=kubeconfig)) as sandbox:
            options = [f"--{flag}={kubeconfig}" for flag in KUBECONFIG_FLAGS]
            options += ["--bind-address=127.0.0.1", "--leader-elect=true", f"--secure-port={port}"]
            with subprocess.Popen(["kube-scheduler", *options]) as scheduler:
                try:
                    for path, body in objects(nodes[0].name).items():
                        call(sandbox.endpoint, path, body)
                    end_s = time.monotonic() + DEADLINE_S
                    while len(found := placements(sandbox.endpoint)) < 2:
                        if scheduler.poll() is not None or time.monotonic() > end_s:
                            sys.exit(f"the image does not work: only these pods have a node: {found}")
                        time.sleep(POLL_S)
                    own = ssl._create_unverified_context()  # noqa: S323 - it has made its certificate itself
                    with urllib.request.urlopen(f"https://127.0.0.1:{port}/healthz", context=own) as answer:
                        print(f"the image works: {found}, healthz: {answer.read().decode()}")
                finally:
                    scheduler.terminate()


def import_all() -> None:
    """Import all of Berth's modules, so that a package that was left out by mistake shows."""
    for module in pkgutil.walk_packages(berth.__path__, "berth."):
        if module.name != "berth.__main__":  # starts a scheduler
            importlib.import_module(module.name)


def main() -> None:
    """Run all checks."""
    place_pods()
    sys.dont_write_bytecode = True
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    import_all()
    subprocess.run(["berth", "demo"], check=True)


if __name__ == "__main__":
    main()
