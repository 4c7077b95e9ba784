"""Measures the core's rate with NodeResourceTopologyMatch while nodes report their zones. Needs no server.

    python -m bench numa_reports --nodes 5000 --reports 300

A second is one of CPU time. It includes decoding the reports, but not making them.
"""

import argparse
import time
from collections import defaultdict

import msgspec
from testkit.builders.objects import a_cluster
from testkit.fakes.numa_kubelet import GPU, PLUGIN, Kubelet

from berth.core.cluster.kinds import POD
from berth.core.extending.watches import watch_kind
from berth.core.scheduler import Scheduler
from berth.core.scheduling.core_events import ObjectUpdated, ScheduleOne
from berth.core.scheduling.instructions import BindPod, Write
from berth.process.runtime.config_loading import registry_of
from berth.process.runtime.garbage_collection import collect_rarely, freeze_first_lists
from berth.testing import a_node, a_pod
from berth.testing.world_api import manifest_of
from berth.testing.world_config import world_config
from berth.v1 import Object

_KIND = watch_kind("topology.node.k8s.io/v1alpha2", "noderesourcetopologies")
_WARM_UP = 3  # pods, one of each size; their first decisions look at all nodes


def measure(nodes: int, pods: int, reports_per_s: int | None) -> tuple[float, float, int]:
    """The seconds of the first decisions, the later pods a second, and the refused pods. None is without the plugin."""
    collect_rarely()
    plugins = {"enabled": [] if reports_per_s is None else [{"name": PLUGIN}]}
    loaded = world_config((), {}, {"profiles": [{"plugins": {"multiPoint": plugins}}]}, None, {})
    cluster = a_cluster(a_node(f"n{number}", resources={GPU: "8"}) for number in range(nodes))
    scheduler = Scheduler(loaded.config, loaded.row, loaded.features, registry=registry_of(loaded), cluster=cluster)
    kubelets = [Kubelet(f"n{number}") for number in range(nodes)]
    for kubelet in kubelets if reports_per_s is not None else ():
        scheduler.handle(ObjectUpdated(_KIND, Object(kubelet.report())), 0.0)
    freeze_first_lists()
    bound = defaultdict(list)
    spent_s = first_s = 0.0
    reported = refused = 0
    for number in range(_WARM_UP + pods):
        if number == _WARM_UP:
            first_s = spent_s
            spent_s = 0.0
        due = int(spent_s * (reports_per_s or 0)) - reported if number >= _WARM_UP else 0
        texts = [msgspec.json.encode(kubelets[(reported + each) % nodes].report()) for each in range(due)]
        reported += due
        asked = {"cpu": "2", "memory": "1Gi", GPU: str(2 ** (number % 3))}
        pod = a_pod(f"p{number}", requests=asked, limits=asked)
        start_s = time.process_time()
        for text in texts:
            scheduler.handle(ObjectUpdated(_KIND, Object(msgspec.json.decode(text))), 0.0)
        scheduler.handle(ObjectUpdated(POD, pod), 0.0)
        instructions = scheduler.handle(ScheduleOne(), 0.0)
        spent_s += time.process_time() - start_s
        (node,) = (it.request.node_name for it in instructions if isinstance(it, Write) and type(it.request) is BindPod)
        bound[node].append(manifest_of(pod))
        bound[node][-1]["spec"]["nodeName"] = node
        if kubelets[int(node[1:])].sync(bound[node]):
            bound[node].pop()
            refused += 1
    return first_s, pods / spent_s, refused


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench numa_reports", description=__doc__)
    parser.add_argument("--nodes", type=int, default=5000)
    parser.add_argument("--pods", type=int, default=8000)
    parser.add_argument("--reports", type=int, default=300, help="a second")
    args = parser.parse_args()
    for name, rate in (("no plugin", None), ("no new reports", 0), (f"{args.reports} reports a second", args.reports)):
        first_s, pods_per_s, refused = measure(args.nodes, args.pods, rate)
        print(f"{name:24} first decisions {first_s:.2f} s, then {pods_per_s:.0f} pods a second, {refused} refused")


if __name__ == "__main__":
    main()
