"""Runs the printed commands of each remedy on a real API server with controllers, and checks that the pod is bound.

If a remedy has an edge, its commands are also run with one unit less. The pod must then go on waiting.
"""

import argparse
import io
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stdout
from pathlib import Path

from e2e.controlplane import build
from testkit.live import device_claims
from testkit.live.pod_groups import BuiltInGroups
from testkit.live.remedy_cases import CASES, WEB, WITH_COMPETITORS, WITH_CONTROLLERS, RemedyCase, gang_cases
from testkit.live.scene import Scene, condition_of
from testkit.servers.client import PODS, collection_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.api.json_objects import JsonObject, without
from berth.cli.commands.explain import explain
from berth.testing import an_object
from berth.tools.remedies.edits import exact_text

_CLASSES = "/apis/scheduling.k8s.io/v1/priorityclasses"
_WORKLOADS = ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job")
_QUIET_S = 0.5


class Applier:
    """The *scene* has a running scheduler. With controllers, a real ReplicaSet must get all its victims placed."""

    def __init__(self, scene: Scene, assets: Path, *flags: str, has_controllers: bool = False) -> None:
        self._scene = scene
        self._flags = flags
        self._has_controllers = has_controllers
        path = os.pathsep.join((str(assets), str(Path(sys.executable).parent), os.environ["PATH"]))
        self._environment = {"PATH": path, "KUBECONFIG": str(scene.cluster.kubeconfig), "HOME": str(scene.folder)}

    def check(self, case: RemedyCase) -> Iterator[str]:
        """Yields a line for each check that has passed."""
        for text in case.texts:
            with self._built(case) as remedies:
                assert sorted(remedies) == sorted(case.texts), list(remedies)
                self._run(remedies[text]["commands"])
                self._scene.until(text, self._is_placed)
                yield f"bound: {text}"
            if "fails" in remedies[text]:
                with self._built(case) as remedies:
                    self._run(_one_unit_less(remedies[text]))
                    self._scene.until("a failed attempt", self._waiting)
                    time.sleep(_QUIET_S)
                    assert not any(each["spec"].get("nodeName") for each in self._pods("p")), text
                    yield f"waits: with {remedies[text]['fails']}"

    @contextmanager
    def _built(self, case: RemedyCase) -> Iterator[dict[str, JsonObject]]:
        objects = _with_replica_set(case.objects) if self._has_controllers else case.objects
        try:
            for obj in objects:  # no kubelet would end a victim
                grace = {"spec": {**obj["spec"], "terminationGracePeriodSeconds": 0}} if obj["kind"] == "Pod" else {}
                self._scene.create(obj | grace)
                if obj["kind"] == "PriorityClass":  # admission reads the classes from a cache
                    time.sleep(_QUIET_S)
            if len(objects) > len(case.objects):
                self._scene.until(
                    "adoption", lambda: all("ownerReferences" in it["metadata"] for it in self._pods("web"))
                )
            name = self._scene.until("a failed attempt", self._waiting)
            with redirect_stdout(io.StringIO()) as output:
                explain(
                    [
                        name,
                        "-ojson",
                        "--all",
                        "--time=5m",
                        f"--kubeconfig={self._scene.cluster.kubeconfig}",
                        *self._flags,
                    ]
                )
            remedies = json.loads(output.getvalue()).get("repairs", ())
            yield {each["text"]: each for each in remedies if "move" not in each["kind"]}
        finally:
            self._wipe(objects)

    def _wipe(self, objects: Sequence[JsonObject]) -> None:
        api = self._scene.api
        api.wipe([collection_path(each) for kind in _WORKLOADS for each in objects if each["kind"] == kind])
        time.sleep(_QUIET_S * self._has_controllers)
        device_claims.wipe(api)
        api.wipe([collection_path(each) for each in objects if each["kind"] != "PriorityClass"])
        api.wipe()
        for name in (each["metadata"]["name"] for each in api.items(_CLASSES)):
            if name.startswith("priority-"):
                api.delete(f"{_CLASSES}/{name}")

    def _run(self, commands: Sequence[str]) -> None:
        shell = ["/bin/sh", "-ec", "\n".join(commands)]
        done = subprocess.run(
            shell,
            env=self._environment,
            cwd=self._scene.folder,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        assert done.returncode == 0, (commands, done.stderr)

    def _pods(self, workload: str) -> list[JsonObject]:
        return [each for each in self._scene.api.items(PODS) if each["metadata"]["name"].split("-")[0] == workload]

    def _waiting(self) -> str:
        pods = self._pods("p")
        is_tried = all(condition_of(it, "PodScheduled") or it["spec"]["schedulerName"] == "mine" for it in pods)
        return pods[0]["metadata"]["name"] if pods and is_tried else ""

    def _is_placed(self) -> bool:
        """A Deployment keeps its old pod until the new one is ready, which takes a kubelet."""
        pods = self._pods("p")
        others = (
            each
            for each in (*pods, *self._pods("web"))
            if "pod-template-hash" not in each["metadata"].get("labels", ())
        )
        return any(each["spec"].get("nodeName") for each in pods) and all(
            each["spec"].get("nodeName") for each in others
        )


def _with_replica_set(objects: list[JsonObject]) -> list[JsonObject]:
    pods = [each for each in objects if "ownerReferences" in each["metadata"]]
    if not pods:
        return objects
    template = {"metadata": {"labels": WEB}, "spec": without(pods[0]["spec"], "nodeName")}
    spec = {"replicas": len(pods), "selector": {"matchLabels": WEB}, "template": template}
    orphans = [
        {**it, "metadata": {"name": it["metadata"]["name"], "labels": WEB}} if it in pods else it for it in objects
    ]
    return [*orphans, an_object("apps/v1", "ReplicaSet", "web", namespace="default", spec=spec)]


def _one_unit_less(remedy: JsonObject) -> list[str]:
    (change,) = remedy["changes"]
    commands = remedy["commands"]
    if len(change.get("nodes", ())) > 1:
        return list(commands[:-1])
    resource, amount = next(iter(change.get("allocatable", {}).items()), (change.get("resource"), change.get("to")))
    old, new = (f':"{exact_text(resource, it)}"' if resource else f":{it}" for it in (amount, remedy["fails"]))
    return [each.replace(old, new) for each in commands]


def main() -> int:
    groups = BuiltInGroups(os.environ.get("K8S") or build.DEFAULT_MINOR)
    cases = CASES | WITH_CONTROLLERS | WITH_COMPETITORS | gang_cases(groups)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--case", action="append", choices=cases, help="default: all")
    names = parser.parse_args().case or cases
    assets = build.find(groups.minor)
    if assets is None:
        parser.error("there is no control plane: run `make envtest` first")
    with (
        ControlPlane(assets, apiserver_flags=groups.apiserver_flags()) as plane,
        tempfile.TemporaryDirectory() as folder,
    ):
        plane.start_controller_manager("--controllers=*,-nodelifecycle", "--feature-gates=GenericWorkload=true")
        scene = Scene(RealCluster(plane), Path(folder))
        try:
            scene.start_scheduler(groups.gates_flag()).wait_synced()
            (config,) = scene.folder.glob("berth-*.yaml")
            applier = Applier(scene, assets, groups.gates_flag(), f"--config={config}", has_controllers=True)
            for name in names:
                for line in applier.check(cases[name]):
                    print(f"{name:18} {line}", flush=True)
        finally:
            scene.close()
    return 0


if __name__ == "__main__":
    sys.exit(main())
