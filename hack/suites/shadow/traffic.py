"""Seeded ordinary traffic: the objects that exist at the start, and the requests that follow, with their times.

The requests create and change workloads, whose pods come from the real controllers.

Most nodes are general. A few form a tainted batch pool, which fills up on a cluster of any size, so that pods are
rejected and preempted. A few more are dedicated: they have a taint that no pod tolerates.
"""

import random
from collections.abc import Iterator
from typing import NamedTuple

from hack.suites.shadow.workloads import IMAGE_BYTES, RUNTIME_CLASS, ZONE, ZONES, App, Apps, a_budget, manifest
from testkit.live import device_claims, volume_claims
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.servers.client import NODES, PODS, collection_path, object_path

from berth.api.json_objects import JsonObject

MIN_NODES = 10  # fewer would not have each kind of node in each zone
STRAY = "stray"

_BUDGETED = "budgeted"
_PRIORITIES = {"low": 10, "mid": 100, "high": 1000}
_MAX_BATCH_NODES = 6  # few enough to stay full
_MAX_LOCAL_VOLUMES = 30  # few enough to run out
_LIFETIME_S = (5.0, 40.0)
_NODE_CHANGE_EVERY_S = 6.0
_MAX_DEVICE_NODES = 10  # few enough to run out
_ROLLOUT_SHARE = 0.4  # of the Deployments, in bursts


class Request(NamedTuple):
    at_s: float
    method: str
    path: str
    body: JsonObject | None = None


class Traffic(NamedTuple):
    objects: list[JsonObject]  # all but pods
    running_pods: list[JsonObject]
    requests: list[Request]

    def between(self, from_s: float, until_s: float) -> Traffic:
        """Return the traffic with only the requests of an interval, whose start becomes the time 0."""
        requests = [it._replace(at_s=it.at_s - from_s) for it in self.requests if from_s <= it.at_s < until_s]
        return self._replace(requests=requests)


def traffic_of(
    seed: int, *, num_nodes: int, num_running: int, seconds: float, pods_per_s: float, in_bursts: bool
) -> Traffic:
    rng = random.Random(seed)
    num_batch = min(max(3, num_nodes // 10), _MAX_BATCH_NODES)
    num_dedicated = max(1, num_nodes // 20)
    pools = ["batch"] * num_batch + ["dedicated"] * num_dedicated
    pools += ["general"] * (num_nodes - len(pools))
    nodes = [_node(rng, number, pool) for number, pool in enumerate(pools)]
    general = [node["metadata"]["name"] for node in nodes[num_batch + num_dedicated :]]
    running_pods = [_running_pod(rng, number, general[number % len(general)]) for number in range(num_running)]
    running_pods += [pod for node in nodes[:num_batch] for pod in _preemptible_pods(node["metadata"]["name"])]
    requests = [
        *_arrivals(rng, seconds, pods_per_s, in_bursts=in_bursts),
        *_node_changes(rng, seconds, general, num_nodes),
    ]
    requests = sorted((each for each in requests if each.at_s < seconds), key=lambda each: each.at_s)
    return Traffic([*nodes, *_other_objects(general)], running_pods, requests)


def with_stray_binding(traffic: Traffic, at_s: float) -> Traffic:
    """Add a pod whose node selector matches no node, and bind it two seconds later."""
    target = {"kind": "Node", "name": traffic.objects[0]["metadata"]["name"]}
    binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": STRAY}, "target": target}
    pod = a_pod(STRAY, nodeSelector={"disk": "tape"}, tolerations=[{"operator": "Exists"}])
    added = [_creation(at_s, pod), Request(at_s + 2, "POST", f"{PODS}/{STRAY}/binding", binding)]
    return traffic._replace(requests=sorted([*traffic.requests, *added], key=lambda each: each.at_s))


def _creation(at_s: float, obj: JsonObject) -> Request:
    return Request(at_s, "POST", collection_path(obj), obj)


def _node(rng: random.Random, number: int, pool: str) -> JsonObject:
    cpus = 8 if pool == "batch" else rng.choice((8, 16, 16, 32))
    labels = {ZONE: ZONES[number % len(ZONES)], "pool": pool, "disk": rng.choice(("ssd", "hdd"))}
    taints = [] if pool == "general" else [a_taint(pool)]
    if pool == "general" and rng.random() < 0.1:
        taints.append(a_taint("spot", effect="PreferNoSchedule"))
    memory = f"{cpus * rng.choice((2, 4))}Gi"
    return a_node(f"node-{number:04}", cpu=str(cpus), memory=memory, labels=labels, taints=taints)


def _running_pod(rng: random.Random, number: int, node: str) -> JsonObject:
    cpu = f"{rng.choice((100, 250, 500, 900))}m"
    memory = f"{rng.choice((128, 512, 1024))}Mi"
    return a_pod(f"running-{number}", cpu=cpu, memory=memory, labels={"app": f"running-{number // 20}"}, nodeName=node)


def _preemptible_pods(node: str) -> Iterator[JsonObject]:
    """Fill most of a batch node, so that preemptions begin with the first batch jobs."""
    for number, cpu in enumerate(("1", "2", "3")):
        labels = {"app": _BUDGETED if number == 1 else "preemptible"}
        yield a_pod(f"on-{node}-{number}", cpu=cpu, labels=labels, nodeName=node, priorityClassName="low")


def _other_objects(general_nodes: list[str]) -> Iterator[JsonObject]:
    for name, value in _PRIORITIES.items():
        yield manifest("scheduling.k8s.io/v1", "PriorityClass", name, value=value)
    yield a_budget(_BUDGETED, 2)
    yield manifest(
        "node.k8s.io/v1", "RuntimeClass", RUNTIME_CLASS, handler="vm", overhead={"podFixed": {"cpu": "200m"}}
    )
    yield volume_claims.a_class("provisioned")
    yield volume_claims.a_class("local", provisioner="kubernetes.io/no-provisioner")
    for node in general_nodes[:_MAX_LOCAL_VOLUMES]:
        yield volume_claims.a_volume(f"local-{node}", "local", node)
    yield device_claims.a_device_class(resource=device_claims.GPU)
    for node in general_nodes[::5][:_MAX_DEVICE_NODES]:
        yield device_claims.a_slice(node, *(f"gpu-{number}" for number in range(4)))


def _node_changes(rng: random.Random, seconds: float, general_nodes: list[str], num_nodes: int) -> Iterator[Request]:
    """Cordon nodes for a while, add nodes, and drain and remove the added ones."""
    at_s = 0.0
    while (at_s := at_s + rng.expovariate(1 / _NODE_CHANGE_EVERY_S)) < seconds:
        if rng.random() < 0.3:
            node = _node(rng, num_nodes, "general")
            num_nodes += 1
            drained_s = at_s + rng.uniform(*_LIFETIME_S)
            yield _creation(at_s, node)
            yield Request(drained_s, "PATCH", object_path(node), {"spec": {"unschedulable": True}})
            yield Request(drained_s + 1, "DELETE", f"{PODS}?fieldSelector=spec.nodeName%3D{node['metadata']['name']}")
            yield Request(drained_s + 4, "DELETE", object_path(node))
        else:
            path = f"{NODES}/{rng.choice(general_nodes)}"
            yield Request(at_s, "PATCH", path, {"spec": {"unschedulable": True}})
            yield Request(at_s + rng.uniform(3, 20), "PATCH", path, {"spec": {"unschedulable": False}})


def _arrivals(rng: random.Random, seconds: float, pods_per_s: float, *, in_bursts: bool) -> Iterator[Request]:
    """Create, change and delete apps. In bursts, all replicas of an app arrive at once, and otherwise one by one."""
    apps = Apps(rng)
    at_s = 0.0
    while at_s < seconds:
        app = apps.draw()
        workload = app.workload(app.num_replicas if in_bursts else 1)
        path = object_path(workload)
        yield from (_creation(at_s, each) for each in (*app.shared, workload))
        for num_replicas in () if in_bursts else range(2, app.num_replicas + 1):
            at_s += rng.expovariate(pods_per_s)
            yield Request(
                at_s, "PATCH", path, {"spec": {"parallelism" if app.kind == "Job" else "replicas": num_replicas}}
            )
        ends_s = at_s + rng.uniform(*_LIFETIME_S)
        num_new_pods = app.num_replicas if in_bursts else 1
        if app.is_resized:
            yield from _resizes(rng, app, at_s, ends_s)
        elif in_bursts and app.kind == "Deployment" and rng.random() < _ROLLOUT_SHARE:
            container = {"name": app.container["name"], "image": rng.choice(list(IMAGE_BYTES))}
            yield Request(rng.uniform(at_s, ends_s), "PATCH", path, {"spec": {"template": _only(container)}})
            num_new_pods += app.num_replicas
        yield Request(ends_s, "DELETE", f"{path}?propagationPolicy=Background")
        at_s += num_new_pods / pods_per_s * rng.uniform(0, 2)


def _resizes(rng: random.Random, app: App, from_s: float, until_s: float) -> Iterator[Request]:
    for number in range(app.num_replicas):
        requests = {"cpu": rng.choice(("200m", "1", "3500m"))}
        body = _only({"name": app.container["name"], "resources": {"requests": requests}})
        yield Request(rng.uniform(from_s, until_s), "PATCH", f"{PODS}/{app.name}-{number}/resize", body)


def _only(container: JsonObject) -> JsonObject:
    return {"spec": {"containers": [container]}}
