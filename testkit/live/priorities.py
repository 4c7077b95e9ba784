"""Helpers for preemption: priority classes, pods that stay terminating, and a controller that replaces victims."""

import threading
from contextlib import suppress
from http.client import HTTPException
from typing import Any, Self

from testkit.live.manifests import a_pod
from testkit.live.scene import Scene
from testkit.servers.client import PODS, ApiClient, ApiError

from berth.api.json_objects import JsonObject

CLASSES = "/apis/scheduling.k8s.io/v1/priorityclasses"
PRIORITIES = {"test-low": 10, "test-mid": 100, "test-high": 1000, "test-patient": 1000}
LOOK_EVERY_S = 0.01


def create_priority_classes(scene: Scene) -> None:
    """Create four priority classes. The class `patient` never preempts."""
    for name, value in PRIORITIES.items():
        kind = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
        policy = "Never" if name == "test-patient" else "PreemptLowerPriority"
        scene.create({**kind, "metadata": {"name": name}, "value": value, "preemptionPolicy": policy})


def delete_priority_classes(scene: Scene) -> None:
    for name in PRIORITIES:
        scene.api.delete(f"{CLASSES}/{name}")


def pod(name: str, rank: str, *, cpu: str = "1", **spec: Any) -> JsonObject:
    return a_pod(name, cpu=cpu, priorityClassName=f"test-{rank}", terminationGracePeriodSeconds=0, **spec)


def held(manifest: JsonObject) -> JsonObject:
    """Make the pod stay terminating until `let_go`."""
    return {**manifest, "metadata": {**manifest["metadata"], "finalizers": ["test.example/hold"]}}


def let_go(scene: Scene, name: str) -> None:
    scene.api.patch(f"{PODS}/{name}", {"metadata": {"finalizers": None}})


def nominated(scene: Scene, name: str, node: str) -> None:
    scene.until(
        f"{name} is nominated to {node}", lambda: scene.pod(name)["status"].get("nominatedNodeName", "") == node
    )


def is_terminating(scene: Scene, name: str) -> None:
    scene.until(f"{name} is told to go", lambda: "deletionTimestamp" in scene.pod(name)["metadata"])


class Replicas(threading.Thread):
    """Replaces deleted pods, like a ReplicaSet; a context manager.

    Args:
        api: of the cluster.
        template: the pod; its name is the prefix of all names.
        count: the number of replicas.
        delay_s: the time between a deletion and the replacement.

    Attributes:
        gone: the number of deleted pods.
    """

    def __init__(self, api: ApiClient, template: JsonObject, count: int, *, delay_s: float = 0.0) -> None:
        super().__init__(name="replicas")
        self._delay_s = delay_s
        self._api = api
        self._template = template
        self._count = count
        self._label = f"replicas={template['metadata']['name']}"
        self._made = 0
        self._ended = threading.Event()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._ended.set()
        self.join()

    @property
    def gone(self) -> int:
        return max(0, self._made - self._count)

    def run(self) -> None:
        while not self._ended.wait(LOOK_EVERY_S):
            with suppress(ApiError, OSError, HTTPException):  # the next pass retries
                there = self._api.items(PODS, {"labelSelector": self._label})
                if self._made and len(there) < self._count:
                    self._ended.wait(self._delay_s)
                for _ in range(self._count - len(there)):
                    self._create()

    def _create(self) -> None:
        name = self._template["metadata"]["name"]
        labels = {**self._template["metadata"]["labels"], "replicas": name}
        self._api.create(
            {**self._template, "metadata": {"name": f"{name}-{self._made}", "namespace": "default", "labels": labels}}
        )
        self._made += 1
