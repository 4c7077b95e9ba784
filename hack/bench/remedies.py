"""CPU time of the whole search for remedies, for hard cases on 12 full nodes with a few hundred pods.

    python -m hack.bench remedies

The cluster has three zones, two DaemonSets, and Deployments with anti-affinity, spread and disruption budgets. Each
case adds one workload whose pods wait. The search runs on a copy of that state, as `kubectl why --time 100s` does.
"""

import argparse
import gc
import random
import sys
import time
from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace

from berth.cli.flags.copy_options import rules_of
from berth.cli.flags.parsers.explain import explain_parser
from berth.cli.flags.remedy_options import search_options
from berth.process.runtime.garbage_collection import COLLECT_AFTER
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.answers.copy_loading import answers_on
from berth.tools.answers.pod_names import parse_name

Json = dict[str, Any]

HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
NODES = 12
APPLICATIONS = 46  # they leave no untainted node with 3 free CPU
NAME = "hard"


def an_object(api_version: str, kind: str, name: str, **fields: Any) -> Json:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": "default"}, **fields}


def a_node(index: int) -> Json:
    """A node. The last three are a tainted pool, and one other is cordoned later."""
    name = f"node-{index}"
    cores = (4, 8, 8, 16)[index // 3]
    room = {"cpu": f"{cores * 1000 - 70}m", "memory": f"{cores * 3900}Mi", "pods": "110"}
    pool = "batch" if index >= NODES - 3 else "general"
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": {HOST: name, ZONE: f"zone-{index % 3}", "pool": pool}},
        "spec": {"taints": [{"key": "batch", "effect": "NoSchedule"}] if pool == "batch" else []},
        "status": {"capacity": room, "allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]},
    }


def a_workload(name: str, replicas: int, cpu: str, memory: str, kind: str = "Deployment", **rules: Any) -> Json:
    container = {"name": "main", "image": name, "resources": {"requests": {"cpu": cpu, "memory": memory}}}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], **rules}}
    spec: Json = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return an_object("apps/v1", kind, name, spec=spec if kind == "DaemonSet" else {**spec, "replicas": replicas})


def apart(name: str) -> Json:
    term = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": name}}}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def spread(name: str, otherwise: str = "DoNotSchedule") -> Json:
    own = {"labelSelector": {"matchLabels": {"app": name}}}
    return {"topologySpreadConstraints": [{"topologyKey": ZONE, "maxSkew": 1, "whenUnsatisfiable": otherwise, **own}]}


def running() -> Iterator[Json]:
    chance = random.Random(0)
    yield from map(a_node, range(NODES))
    for name, value in (("low", -10), ("high", 1000)):
        yield {
            "apiVersion": "scheduling.k8s.io/v1",
            "kind": "PriorityClass",
            "metadata": {"name": name},
            "value": value,
        }
    disks = {"provisioner": "disk.example.com", "volumeBindingMode": "WaitForFirstConsumer"}
    zones = [{"matchLabelExpressions": [{"key": ZONE, "values": ["zone-0", "zone-1"]}]}]
    head = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "disk"}}
    yield {**head, **disks, "allowedTopologies": zones}
    for name in ("logs", "network"):
        yield a_workload(name, 0, "100m", "128Mi", "DaemonSet", tolerations=[{"operator": "Exists"}])
    batch: Json = {"tolerations": [{"key": "batch", "operator": "Exists"}], "nodeSelector": {"pool": "batch"}}
    yield a_workload("batch", 27, "1500m", "4Gi", priorityClassName="low", **batch)
    for index in range(APPLICATIONS):
        name = f"service-{index}"
        rules = (apart(name), spread(name), {}, {})[index % 4]
        cpu = f"{chance.choice((50, 100, 150, 250, 600))}m"
        yield a_workload(name, chance.randint(3, 6), cpu, f"{chance.choice((256, 512, 1024))}Mi", "Deployment", **rules)
        if index % 5 == 0:
            budget = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": name}}}
            yield an_object("policy/v1", "PodDisruptionBudget", name, spec=budget)


def with_volumes(workload: Json) -> Json:
    claim = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disk",
        "resources": {"requests": {"storage": "9Gi"}},
    }
    more = {"podManagementPolicy": "Parallel", "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    return {**workload, "spec": {**workload["spec"], **more}}


CASES = {
    "moves": a_workload(NAME, 1, "3", "6Gi"),
    "obstacles": a_workload(NAME, 3, "7", "20Gi", nodeSelector={"pool": "batch"}, **apart(NAME), **spread(NAME)),
    "apart": a_workload(NAME, 12, "1", "2Gi", **apart(NAME)),
    "spread": a_workload(NAME, 9, "2", "4Gi", **spread(NAME)),
    "volumes": with_volumes(a_workload(NAME, 5, "2", "12Gi", "StatefulSet", **apart(NAME))),
    "many": a_workload(NAME, 60, "500m", "1Gi"),
}


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m hack.bench remedies", description="The cost of all remedies.")
    parser.add_argument("--case", action="append", choices=CASES, help="all if absent")
    parser.add_argument("--time", default="100s", help="the limit of each search; %(default)s if absent")
    options = parser.parse_args()
    gc.set_threshold(*COLLECT_AFTER)
    args = explain_parser().parse_args(["--time", options.time])
    rules = rules_of(args)
    search = search_options(args)
    world = answers_on(rules, Snapshot(list(running()), now_s=1.8e9), search).world
    world.run()
    node = world.get("Node", "", "node-4") or {}
    world.put({**node, "spec": {**node["spec"], "unschedulable": True}})
    for name in options.case or CASES:
        with world.trial():
            world.apply(CASES[name])
            world.run()
            waiting = [each for each in world.waiting() if each.metadata.labels["app"] == NAME]
            snapshot = replace(world.snapshot(), notes=())
        answers = answers_on(rules, snapshot, search)
        start_s = time.process_time()
        found = answers.about_one(parse_name(waiting[0].metadata.name, "default"))
        print(f"{name:10}{time.process_time() - start_s:6.1f} s CPU  {len(waiting)} waiting. {found.searched}")
        for remedy in found.remedies:
            print(f"  {remedy.price:6.2f}  {remedy.text}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
