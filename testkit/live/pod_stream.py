"""Varied pods, nodes on which they fit, and a thread that creates the pods in the background."""

import random
import threading
import time
from http.client import HTTPException
from typing import Self

from testkit.live.manifests import a_node, a_pod, a_taint, required_node_affinity
from testkit.live.scene import Scene
from testkit.servers.client import NODES, PODS, ApiClient, ApiError, object_path

from berth.api.json_objects import JsonObject


def varied_pods(count: int, seed: int = 7) -> list[JsonObject]:
    """Pods of many sizes and with all kinds of constraints. Together they fit on `zoned_nodes`."""
    chance = random.Random(seed)
    pods = []
    for i in range(count):
        pod = a_pod(f"pod-{i:03}", cpu=f"{chance.choice((50, 100, 250, 400))}m", memory=f"{chance.randint(16, 512)}Mi")
        variant = i % 8
        if variant == 0:
            pod["spec"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 9000 + chance.randrange(4)}]
        elif variant == 1:
            pod["spec"]["affinity"] = required_node_affinity("zone", chance.choice("abc"))
        elif variant == 2:
            pod["spec"]["tolerations"] = [{"key": "dedicated", "operator": "Exists"}]
        pods.append(pod)
    return pods


def zoned_nodes(count: int) -> list[JsonObject]:
    """Nodes in three zones, every sixth of them tainted."""
    return [
        a_node(
            f"node-{i:02}",
            cpu="2",
            memory="4Gi",
            pods=20,
            labels={"zone": "abc"[i % 3]},
            taints=[a_taint("dedicated", "batch")] if i % 6 == 5 else (),
        )
        for i in range(count)
    ]


class Creation(threading.Thread):
    """Creates pods in the background, and retries after errors."""

    def __init__(self, api: ApiClient, pods: list[JsonObject]) -> None:
        super().__init__(name="creation")
        self._api = api
        self._pods = pods
        self.created: list[JsonObject] = []

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.join()

    def run(self) -> None:
        for pod in self._pods:
            while not self._create(pod):
                time.sleep(0.05)

    def _create(self, pod: JsonObject) -> bool:
        try:
            self.created.append(self._api.create(pod))
        except ApiError as refused:
            if refused.reason != "AlreadyExists":  # the answer to an earlier try was lost
                return False
            self.created.append(self._api.get(object_path(pod)))
        except OSError, HTTPException:
            return False
        return True


def names(pods: list[JsonObject]) -> list[str]:
    return [pod["metadata"]["name"] for pod in pods]


def misplaced(scene: Scene) -> list[str]:
    """The pods of `varied_pods` that are in a wrong zone, or on a node with an untolerated taint."""
    nodes = {node["metadata"]["name"]: node for node in scene.api.items(NODES)}
    wrong = []
    for pod in scene.api.items(PODS):
        node = nodes[pod["spec"]["nodeName"]]
        affinity = pod["spec"].get("affinity")
        zone = node["metadata"]["labels"]["zone"]
        tolerated = any(each.get("key") == "dedicated" for each in pod["spec"].get("tolerations", []))
        if affinity and affinity != required_node_affinity("zone", zone):
            wrong.append(f"{pod['metadata']['name']}: in zone {zone}")
        if node["spec"].get("taints") and not tolerated:
            wrong.append(f"{pod['metadata']['name']}: on the tainted {node['metadata']['name']}")
    return wrong
