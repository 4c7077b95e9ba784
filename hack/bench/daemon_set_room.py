"""The CPU instructions that DaemonSetRoom adds to a plain pod, if no DaemonSet's pod is missing. Needs valgrind.

    python -m hack.bench.daemon_set_room --nodes 5000 --daemon-sets 80 --at-once 150

The method is that of `hack.bench.instructions`. Each node runs the pods of eight DaemonSets. More DaemonSets than that
belong to different pools of nodes, because Kubernetes supports only 150,000 pods.
"""

import argparse
import asyncio
import dataclasses
import json
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from e2e.image import ROOT
from hack.bench import workload as workloads
from hack.bench.instant_api import Json
from hack.bench.instructions import CountedScene, instructions_per_pod
from hack.bench.workload import Workload
from testkit.builders.daemon_sets import NAMESPACE, a_daemon_set

PER_NODE: Final = 8
WARMING_PODS: Final = 100  # they fill the caches
COUNTED_PODS: Final = 150
POOL: Final = "example.com/pool"
WITH_PLUGIN: Final[Json] = {
    "plugins": {"multiPoint": {"enabled": [{"name": "DaemonSetRoom"}]}},
    # The plugin's report runs twice in this time. Its cost belongs to no pod, and callgrind would stretch it over few.
    "pluginConfig": [{"name": "DaemonSetRoom", "args": {"keepFor": "1h"}}],
}


class WithDaemonPods(Workload):
    """A workload whose initial pods are those of the DaemonSets among its objects."""

    def node_bodies(self) -> list[str]:
        nodes = list(map(json.loads, super().node_bodies()))
        pool_count = len(self._daemon_sets()) // PER_NODE
        for number, node in enumerate(nodes):
            node["metadata"]["labels"][POOL] = str(number % pool_count)
        return list(map(json.dumps, nodes))

    def initial_pod_bodies(self) -> list[str]:
        nodes = [json.loads(body)["metadata"] for body in self.node_bodies()]
        return [
            json.dumps(_pod_of(daemon_set, node["name"]))
            for daemon_set in self._daemon_sets()
            for node in nodes
            if node["labels"][POOL] == daemon_set["spec"]["template"]["spec"]["nodeSelector"][POOL]
        ]

    def _daemon_sets(self) -> list[Json]:
        return [each for each in self.objects if each["kind"] == "DaemonSet"]


def _pod_of(daemon_set: Json, node: str) -> Json:
    name = daemon_set["metadata"]["name"]
    template = daemon_set["spec"]["template"]
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": name, "uid": name, "controller": True}
    metadata = {**template["metadata"], "name": f"{name}-{node}", "namespace": NAMESPACE, "ownerReferences": [owner]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {**template["spec"], "nodeName": node}}


def a_workload(node_count: int, daemon_set_count: int) -> Workload:
    basic = workloads.load("basic", nodes=node_count, pods=WARMING_PODS + COUNTED_PODS)
    daemon_sets = [
        a_daemon_set(f"agent-{number}", cpu="10m", nodeSelector={POOL: str(number // PER_NODE)})
        for number in range(daemon_set_count)
    ]
    fields = {field.name: getattr(basic, field.name) for field in dataclasses.fields(basic)}
    return dataclasses.replace(WithDaemonPods(**fields), objects=(*basic.objects, *daemon_sets))


def _count(scene: CountedScene) -> int:
    with TemporaryDirectory() as name:
        return asyncio.run(instructions_per_pod(scene, ROOT, Path(name)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=20)
    parser.add_argument("--daemon-sets", type=int, default=PER_NODE, choices=(PER_NODE, 10 * PER_NODE))
    parser.add_argument("--at-once", type=int, default=1, choices=(1, COUNTED_PODS), help="pods that arrive together")
    options = parser.parse_args()
    scene = CountedScene(a_workload(options.nodes, options.daemon_sets), COUNTED_PODS, options.at_once)
    without = _count(scene)
    # Under callgrind, the plugin's first pass over the nodes would time out, and go on among the counted pods.
    with_plugin = _count(scene._replace(profiles=[WITH_PLUGIN], flags=["--plugin-timeout=5m"]))
    change = with_plugin / without - 1
    print(f"instructions per pod: {without:,} without the plugin, {with_plugin:,} with it, {change:+.1%}")


if __name__ == "__main__":
    main()
