"""Measures the CPU time of a decision in the realistic cluster, where hundreds of applications mix. Needs no server.

    python -m bench mix --nodes 5000 50000

*Equal* pods belong to one application, *mixed* pods to all. No two *distinct* pods request the same CPU. The digest
stands for all chosen nodes, so a change that is meant to keep the decisions must keep it.
"""

import argparse
import gc
import random
import time
import zlib
from collections.abc import Sequence

import msgspec
from bench.decisions import algorithm_for
from bench.realistic import APPLICATIONS, node_of, pod_of
from testkit.builders.objects import a_cluster

from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.nodes.find_nodes import NodeFinder
from berth.core.scheduling.pod_cycle import run_cycle

KINDS = ("equal", "mixed", "distinct")
PLAIN_APPLICATION = 6  # it has no rule


def filled(nodes: int, pods_per_node: int) -> Cluster:
    cluster = a_cluster(msgspec.convert(node_of(index), Node) for index in range(nodes))
    chance = random.Random(1)
    samples = [a_pod_of("running", application) for application in range(APPLICATIONS)]
    replace = msgspec.structs.replace
    for index in range(nodes * pods_per_node):
        pod = samples[index % APPLICATIONS]
        metadata = replace(pod.metadata, name=f"running-{index}", uid=f"running-{index}")
        spec = replace(pod.spec, node_name=f"node-{chance.randrange(nodes)}")
        cluster.add_pod(replace(pod, metadata=metadata, spec=spec))
    return cluster


def a_pod_of(name: str, application: int, more_cpu_milli: int = 0) -> Pod:
    body = pod_of(name, application, more_cpu_milli)
    body["metadata"]["uid"] = name
    return msgspec.convert(body, Pod)


def waiting(kind: str, count: int) -> list[Pod]:
    applications = random.Random(0).choices([PLAIN_APPLICATION] if kind == "equal" else range(APPLICATIONS), k=count)
    return [
        a_pod_of(f"{kind}-{index}", each, index if kind == "distinct" else 0) for index, each in enumerate(applications)
    ]


def measure(cluster: Cluster, finder: NodeFinder, pods: Sequence[Pod]) -> tuple[float, int]:
    """Place *pods*, and remove them again. Returns the mean CPU time in microseconds, and a digest of the nodes.

    Raises:
        RuntimeError: a pod could not be placed.
    """
    infos = [cluster.info(pod) for pod in pods]
    placed = []
    start_ns = time.process_time_ns()
    for info in infos:
        outcome = run_cycle(finder, cluster, info, 1)
        if not isinstance(outcome, AssumedPod):
            raise RuntimeError(f"pod {info.key} was not placed: {outcome}")  # noqa: TRY004  # no caller's type is wrong
        outcome.state.end_cycle()
        placed.append(outcome.info)
    spent_ns = time.process_time_ns() - start_ns
    for info in placed:
        cluster.forget(info, info.pod.spec.node_name)
    return spent_ns / len(pods) / 1000, zlib.crc32(" ".join(info.pod.spec.node_name for info in placed).encode())


def parser() -> argparse.ArgumentParser:
    options = argparse.ArgumentParser(prog="python -m bench mix", description="What a decision costs in a real mix.")
    options.add_argument("--nodes", type=int, nargs="+", default=[5000], help="%(default)s if absent")
    options.add_argument("--pods-per-node", type=int, default=8, help="running pods; %(default)s if absent")
    options.add_argument("--decisions", type=int, default=1500, help="for each figure; %(default)s if absent")
    options.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS, help="all if absent")
    return options


def main(arguments: Sequence[str] | None = None) -> None:
    options = parser().parse_args(arguments)
    print(f"{'nodes':>8} {'pods':10} {'us of CPU':>10}  digest")
    for nodes in options.nodes:
        cluster = filled(nodes, options.pods_per_node)
        finder = algorithm_for(cluster)
        for kind in options.kinds:
            pods = waiting(kind, options.decisions)
            gc.freeze()  # as the process does after its start
            spent_us, digest = measure(cluster, finder, pods)
            print(f"{nodes:8} {kind:10} {spent_us:10.0f}  {digest:08x}", flush=True)


if __name__ == "__main__":
    main()
