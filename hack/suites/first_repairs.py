"""Applies the first repair for common causes as it is printed, and checks that no pod of the workload is left waiting.

The API server, the controllers and kube-scheduler are real. This program plays the kubelets.
"""

import argparse
import io
import json
import os
import subprocess
import sys
import time
from contextlib import redirect_stdout, suppress
from pathlib import Path

from e2e.controlplane import build
from testkit.live.workload_cases import WORKLOAD_CASES, WorkloadCase
from testkit.servers.client import PODS, ApiError, collection_path
from testkit.servers.controlplane import ControlPlane, ServerProcess

from berth.api.json_objects import JsonObject
from berth.cli.explain import explain

_RUNNING = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
_REST_S = 2.5  # without a change of any pod; longer than the scheduler's first backoffs
_POLL_S = 0.1
_WORKLOADS = "deployments,replicasets,statefulsets,daemonsets,jobs,controllerrevisions"


class _Cluster:
    def __init__(self, plane: ControlPlane) -> None:
        self._api = plane.client()
        self._kubeconfig = plane.admin_kubeconfig
        path = os.pathsep.join((str(plane.assets), str(Path(sys.executable).parent), os.environ["PATH"]))
        self._environment = {"PATH": path, "KUBECONFIG": str(self._kubeconfig), "HOME": str(plane.folder)}

    def check(self, case: WorkloadCase) -> str:
        """The fault, or an empty text."""
        for obj in case.objects:
            self._api.post(collection_path(obj), obj)
        waiting = self._waiting_at_rest()
        if case.update:
            self._run("kubectl replace -f -", json.dumps(case.update))
            waiting = self._waiting_at_rest()
        with redirect_stdout(io.StringIO()) as output:
            explain([waiting[0]["metadata"]["name"], "-ojson", "--no-leader", f"--kubeconfig={self._kubeconfig}"])
        first = json.loads(output.getvalue())["repairs"][0]
        self._run("\n".join(first["commands"]))
        left = len(self._waiting_at_rest())
        return "" if (first["text"], left) == (case.first, 0) else f"{left} wait after: {first['text']}"

    def wipe(self) -> None:
        self._run(f"kubectl delete {_WORKLOADS},pods,pvc,pv,storageclasses,nodes --all --wait=false")
        self._waiting_at_rest()

    def _run(self, script: str, text: str = "") -> None:
        shell = ["/bin/sh", "-ec", script]
        subprocess.run(
            shell, env=self._environment, input=text, text=True, stdout=subprocess.PIPE, timeout=60, check=True
        )

    def _waiting_at_rest(self) -> list[JsonObject]:
        pods = list[JsonObject]()
        changed_s = time.monotonic()
        while time.monotonic() < changed_s + _REST_S:
            time.sleep(_POLL_S)
            if (now := self._api.items(PODS)) != pods:
                pods = now
                changed_s = time.monotonic()
            for pod in pods:
                with suppress(ApiError):  # a controller was faster; the next round sees the result
                    self._play_kubelet(pod)
        return [each for each in pods if not each["spec"].get("nodeName")]

    def _play_kubelet(self, pod: JsonObject) -> None:
        path = f"{PODS}/{pod['metadata']['name']}"
        if "deletionTimestamp" in pod["metadata"]:
            options = {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}}
            self._api.request("DELETE", path, options)
        elif pod["spec"].get("nodeName") and pod["status"]["phase"] == "Pending":
            self._api.request("PUT", f"{path}/status", pod | _RUNNING)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--case", action="append", choices=WORKLOAD_CASES, help="default: all")
    names = parser.parse_args().case or WORKLOAD_CASES
    assets = build.find(os.environ.get("K8S") or build.DEFAULT_MINOR)
    if assets is None:
        parser.error("there is no control plane: run `make envtest` first")
    faults = 0
    with ControlPlane(assets) as plane:
        plane.start_controller_manager("--controllers=*,-nodelifecycle", "--pvclaimbinder-sync-period=1s")
        flags = f"--kubeconfig={plane.admin_kubeconfig}", "--leader-elect=false", "--secure-port=0"
        command = [str(assets / "kube-scheduler"), *flags]
        scheduler = ServerProcess("kube-scheduler", command, plane.folder / "kube-scheduler.log", plane.process_group)
        try:
            cluster = _Cluster(plane)
            for name in names:
                fault = cluster.check(WORKLOAD_CASES[name])
                faults += bool(fault)
                print(f"{name:46} {fault or 'all placed'}", flush=True)
                cluster.wipe()
        finally:
            scheduler.kill()
    return int(faults > 0)


if __name__ == "__main__":
    sys.exit(main())
