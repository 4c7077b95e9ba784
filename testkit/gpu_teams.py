"""Queues and annotated Jobs for the configuration of the guide for GPUs. A team has a namespace of its name."""

from pathlib import Path

from testkit.live.quotas import GPU, a_gpu_node
from testkit.worlds import a_workload, ended

from berth.api.json_objects import JsonObject, merge_patch
from berth.simulated.controllers.pods import is_active
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import an_object

CONFIG = Path(__file__).parents[1] / "examples" / "gpus" / "scheduler.yaml"


def queue(name, **fields):
    annotations = fields.pop("annotations", {})
    spec = {key: {GPU: str(value)} if key in ("deserved", "capability") else value for key, value in fields.items()}
    return an_object("scheduling.volcano.sh/v1beta1", "Queue", name, metadata={"annotations": annotations}, spec=spec)


def job(team, name, pods=1, gpus=1, minimum=None, **pod):
    container = {"name": "main", "image": "main:1", "resources": {"limits": {GPU: str(gpus)}}}
    spec = {"containers": [container], "schedulerName": "volcano", **pod}
    in_queue = {"annotations": {"scheduling.volcano.sh/queue-name": team}}
    meta = {"namespace": team, "annotations": {"scheduling.volcano.sh/group-min-member": str(minimum or pods)}}
    made = a_workload("Job", name, pod=spec, parallelism=pods, completions=pods)
    return merge_patch(made, {"metadata": meta, "spec": {"template": {"metadata": in_queue}}})


def played(*manifests):
    world = ended(config=CONFIG)
    for each in manifests:
        world.apply(each)
        world.run(100)
    return world


def running(world: SimulatedCluster, name: str) -> list[JsonObject]:
    """Return the pods of a workload that have a node, and neither have ended nor terminate."""
    pods = (pod for pod in world.all("Pod") if pod["metadata"]["name"].partition("-")[0] == name)
    return [pod for pod in pods if is_active(pod) and pod["spec"].get("nodeName")]


def end(world: SimulatedCluster, pod: JsonObject, phase: str) -> None:
    world.put(merge_patch(pod, {"status": {"phase": phase}}))


def short_gang() -> SimulatedCluster:
    """Return a world in which one of the four members of a/train terminates, and has no replacement yet."""
    world = played(a_gpu_node("n", 4), queue("a", deserved=4), job("a", "train", 4))
    world.delete(running(world, "train")[0])
    return world
