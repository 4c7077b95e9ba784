"""A simulated cluster in which a borrowing team's small pods are spread over all nodes."""

from collections import Counter

from testkit.gpu_teams import CONFIG, queue, running
from testkit.live.quotas import GPU, a_gpu_node
from testkit.worlds import a_workload, ended

from berth.api.json_objects import merge_patch

HOSTNAME = "kubernetes.io/hostname"


def workload(team, name, pods=1, gpus=1, *, kind="ReplicaSet", pod=None, annotations=None, minimum=None, **spec):
    kind = "Job" if minimum else kind
    resources = {"limits": {GPU: str(gpus)}} if gpus else {"requests": {"cpu": "1"}}
    containers = [{"name": "main", "image": "main:1", "resources": resources}]
    size = {"parallelism": pods, "completions": pods} if kind == "Job" else {"replicas": pods}
    made = a_workload(
        kind, name, pod={"containers": containers, "schedulerName": "volcano", **(pod or {})}, **size, **spec
    )
    of_gang = {"scheduling.volcano.sh/group-min-member": str(minimum)} if minimum else {}
    template = {"metadata": {"annotations": annotations or {}}}
    return merge_patch(made, {"metadata": {"namespace": team, "annotations": of_gang}, "spec": {"template": template}})


def team(name, deserved, **fields):
    annotations = {"berth.dev/namespaces": name, **fields.pop("annotations", {})}
    return queue(name, deserved=deserved, annotations=annotations, **fields)


def gpu_node(name, gpus=8, rack="a"):
    return merge_patch(a_gpu_node(name, gpus), {"metadata": {"labels": {HOSTNAME: name, "example.com/rack": rack}}})


def world_with(*manifests):
    world = ended(config=CONFIG)
    for each in manifests:
        world.apply(each)
    world.run(5)
    return world


def scatter(world, per_node, workload_on):
    """Add nodes of 8 GPUs one by one, with the workloads that *workload_on* returns for each node's number."""
    for number, used in enumerate(per_node):
        world.put(gpu_node(f"n{number}", used))
        for each in workload_on(number, used):
            world.apply(each)
        world.run(60)
    for number in range(len(per_node)):
        world.put(gpu_node(f"n{number}"))
    world.run(5)
    return world


def advance(world, for_s):
    """Let time pass in steps, because a world whose pods never end does not stop for the scheduler's timers."""
    end_s = world.now_s + for_s
    while world.now_s < end_s:
        world.run(min(end_s - world.now_s, max(10, for_s / 1000)))
    return world


def evicted(world):
    """Count the preempted pods by workload."""
    return Counter(each.pod.partition("/")[2].partition("-")[0] for each in world.history if each.what == "preempted")


def runs(world, *names):
    return sum(len(running(world, name)) for name in names)
