"""Measures how much one very large pod delays all others, for many kinds of pods; in memory.

    python -m hack.bench hostile --nodes 5000

Each pod is as large as the API server accepts, and has a scheduler of its own. It is created, scheduled, woken by
events, bound or left pending, and deleted. For each step, the tables show the longest event in milliseconds of
CPU time. An event blocks the loop, so that is the delay of all other pods. The first table is for nodes with room, the
second for full nodes, which require preemption. No event may take longer than half a second: the exit code is 1
if one does.

The last columns show the effects that remain after the deletion: the additional cost of a node's heartbeat, and KiB of
memory (with `--memory`, which takes long).
"""

import argparse
import gc
import time
import tracemalloc
from collections.abc import Callable, Iterator, Sequence
from itertools import count
from typing import Any

import msgspec
from msgspec.structs import replace
from testkit.drivers.core_driver import parts_of

from berth.api.meta import PodKey
from berth.api.node import Node, Taint
from berth.api.pod import Pod
from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.messages.core_events import Answered, CoreEvent, ObjectDeleted, ObjectUpdated, ScheduleOne, Tick
from berth.core.messages.instructions import BindPod, Write
from berth.core.messages.metrics_observer import Observer
from berth.core.scheduler import Scheduler
from berth.process.runtime.garbage_collection import COLLECT_AFTER
from berth.testing.builders import a_node, a_pod

MINOR = "1.37"
ZONE = "topology.kubernetes.io/zone"
HOSTNAME = "kubernetes.io/hostname"
ZONES = 10
IMAGE = "everywhere:1"
LARGEST = 1_500_000  # bytes of JSON
BOUND_MS = 500  # the longest that one pod may block the loop
STEPS = ("decode", "add", "decide", "again", "heartbeat", "label", "other pod", "plain pod", "update", "delete")

_decode = msgspec.json.Decoder(Pod).decode
_encode = msgspec.json.encode

Json = dict[str, Any]


def filled(size: int, make: Callable[[int], Any]) -> list[Any]:
    """Make as many different items as fit into *size* bytes."""
    first = len(_encode(make(10_000))) + 1
    return [make(i) for i in range(size // first)]


def expression(key: str, operator: str = "Exists", *values: str) -> Json:
    return {"key": key, "operator": operator, **({"values": values} if values else {})}


def node_affinity(terms: list[Json] | None = None, preferred: list[Json] | None = None) -> Json:
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}} if terms else {}
    preferences = {"preferredDuringSchedulingIgnoredDuringExecution": preferred} if preferred else {}
    return {"affinity": {"nodeAffinity": {**required, **preferences}}}


def near(i: int, key: str) -> Json:
    return {"labelSelector": {"matchLabels": {"app": f"a{i}"}}, "topologyKey": key, "namespaces": [f"n{i}"]}


def pod_affinity(size: int, kind: str, key: str) -> Json:
    """Terms that differ in selector and namespace and, if *key* is empty, in their topology key."""
    required = {"requiredDuringSchedulingIgnoredDuringExecution": filled(size, lambda i: near(i, key or f"k{i}"))}
    return {"affinity": {kind: required}}


def selecting_all_pods(size: int, key: Callable[[int], str]) -> Json:
    """Different terms that all select every pod, through labels that no pod has."""

    def term(i: int) -> Json:
        return {
            "labelSelector": {"matchExpressions": [expression(f"x{i}", "DoesNotExist")]},
            "namespaceSelector": {},
            "topologyKey": key(i),
        }

    return {"requiredDuringSchedulingIgnoredDuringExecution": filled(size, term)}


def one_wide_term(size: int) -> Json:
    """One term that lists many namespaces, and many values of a label."""
    names = filled(size // 2, "a{}".format)
    selector = {"matchExpressions": [expression("app", "In", *names)]}
    term = {"labelSelector": selector, "namespaces": names, "topologyKey": HOSTNAME}
    return {"requiredDuringSchedulingIgnoredDuringExecution": [term]}


def preferred_pods(size: int, kind: str, key: str) -> Json:
    terms = filled(size, lambda i: {"weight": 1, "podAffinityTerm": near(i, key or f"k{i}")})
    return {"affinity": {kind: {"preferredDuringSchedulingIgnoredDuringExecution": terms}}}


def spread(size: int, action: str) -> Json:
    def constraint(i: int) -> Json:
        selector = {"matchLabels": {"app": f"a{i}"}}
        return {
            "maxSkew": 1,
            "topologyKey": f"k{i}" if i else ZONE,
            "whenUnsatisfiable": action,
            "labelSelector": selector,
        }

    return {"topologySpreadConstraints": filled(size, constraint)}


def containers(size: int, make: Callable[[int], Json]) -> Json:
    return {"containers": filled(size, lambda i: {"name": f"c{i}", **make(i)})}


def requests(i: int) -> Json:
    return {"resources": {"requests": {f"example.com/r{i}": "1"}}}


def ports(i: int, ip: str = "") -> Json:
    return {"containerPort": 1, "hostPort": i % 65000 + 1, "protocol": "TCP", **({"hostIP": ip} if ip else {})}


def only(**fields: Any) -> Json:
    return {"containers": [{"name": "main", "image": "one", **fields}]}


SPECS: dict[str, Callable[[int], Json]] = {
    "plain": lambda _: {},
    "nodeSelector, unknown keys": lambda n: {"nodeSelector": {f"k{i}": "" for i in range(n // 13)}},
    "node terms, unknown keys": lambda n: node_affinity(
        filled(n, lambda i: {"matchExpressions": [expression(f"k{i}")]})
    ),
    "node terms, keys that lack": lambda n: node_affinity(
        filled(n, lambda i: {"matchExpressions": [expression(f"k{i}", "DoesNotExist"), expression(ZONE, "In", "z")]})
    ),
    "node terms, known keys": lambda n: node_affinity(
        filled(
            n, lambda i: {"matchExpressions": [expression(ZONE, "In", "z1"), expression(HOSTNAME, "In", f"x{i}", "n2")]}
        )
    ),
    "node terms, comparisons": lambda n: node_affinity(
        filled(n, lambda i: {"matchExpressions": [expression("size", "Gt", f"{i + 1000}")]})
    ),
    "node term, values": lambda n: node_affinity(
        [{"matchExpressions": [expression(HOSTNAME, "In", *filled(n, "v{}".format))]}]
    ),
    "node term, names": lambda n: node_affinity(
        filled(n, lambda i: {"matchFields": [expression("metadata.name", "In", f"n{i}")]})
    ),
    "preferred nodes": lambda n: node_affinity(
        None, filled(n, lambda i: {"weight": 1, "preference": {"matchExpressions": [expression(f"k{i}")]}})
    ),
    "preferred nodes, known keys": lambda n: node_affinity(
        None,
        filled(
            n, lambda i: {"weight": 1, "preference": {"matchExpressions": [expression(HOSTNAME, "NotIn", f"n{i}")]}}
        ),
    ),
    "node terms, and spread": lambda n: {
        **node_affinity(filled(n, lambda i: {"matchExpressions": [expression(HOSTNAME, "In", f"n{i}")]})),
        "topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": action, "labelSelector": {}}
            for key in (ZONE, HOSTNAME, "size")
            for action in ("DoNotSchedule", "ScheduleAnyway")
        ],
    },
    "tolerations": lambda n: {"tolerations": filled(n, lambda i: {"key": f"k{i}", "operator": "Exists"})},
    "near pods, unknown keys": lambda n: pod_affinity(n, "podAffinity", ""),
    "near pods, zones": lambda n: pod_affinity(n, "podAffinity", ZONE),
    "apart, unknown keys": lambda n: pod_affinity(n, "podAntiAffinity", ""),
    "apart, hosts": lambda n: pod_affinity(n, "podAntiAffinity", HOSTNAME),
    "apart from all, unknown keys": lambda n: {
        "affinity": {"podAntiAffinity": selecting_all_pods(n, lambda i: f"k{i}")}
    },
    "apart from all, known keys": lambda n: {
        "affinity": {"podAntiAffinity": selecting_all_pods(n, lambda _: HOSTNAME)}
    },
    "near pods, preferred, unknown": lambda n: preferred_pods(n, "podAffinity", ""),
    "apart, preferred, hosts": lambda n: preferred_pods(n, "podAntiAffinity", HOSTNAME),
    "apart, namespaces and values": lambda n: {"affinity": {"podAntiAffinity": one_wide_term(n)}},
    "hard spread, unknown keys": lambda n: spread(n, "DoNotSchedule"),
    "soft spread, unknown keys": lambda n: spread(n, "ScheduleAnyway"),
    "host ports": lambda n: only(ports=filled(n, ports)),
    "host ports, addresses": lambda n: only(
        ports=filled(n, lambda i: ports(1, f"10.{i >> 16}.{i >> 8 & 255}.{i & 255}"))
    ),
    "containers, images": lambda n: containers(n, lambda i: {"image": f"registry/i{i}"}),
    "containers, known image": lambda n: containers(n, lambda _: {"image": IMAGE}),
    "containers, resources": lambda n: containers(n, requests),
    "containers, known resources": lambda n: containers(n, lambda _: {"resources": {"requests": {"cpu": "1n"}}}),
    "init containers, resources": lambda n: {
        "initContainers": containers(n, lambda i: {**requests(i), "restartPolicy": "Always"})["containers"]
    },
    "resource names": lambda n: only(resources={"requests": {f"example.com/r{i}": "0" for i in range(n // 26)}}),
    "volumes": lambda n: {"volumes": filled(n, lambda i: {"name": f"v{i}", "csi": {"driver": f"d{i}"}})},
    "volumes, disks": lambda n: {
        "volumes": filled(n, lambda i: {"name": f"v{i}", "awsElasticBlockStore": {"volumeID": f"d{i}"}})
    },
    "volumes, claims": lambda n: {
        "volumes": filled(n, lambda i: {"name": f"v{i}", "persistentVolumeClaim": {"claimName": f"c{i}"}})
    },
    "volumes, images": lambda n: {"volumes": filled(n, lambda i: {"name": f"v{i}", "image": {"reference": f"i{i}"}})},
    "device claims": lambda n: {"resourceClaims": filled(n, lambda i: {"name": f"c{i}", "resourceClaimName": f"c{i}"})},
    "scheduling gates": lambda n: {"schedulingGates": filled(n, lambda i: {"name": f"g{i}"})},
}
METAS: dict[str, Callable[[int], Json]] = {
    "labels": lambda n: {"labels": {f"k{i}": "" for i in range(n // 13)}},
    "owners": lambda n: {
        "ownerReferences": filled(n, lambda i: {"apiVersion": "v1", "kind": "Pod", "name": f"p{i}", "uid": f"{i}"})
    },
}
KINDS = (*SPECS, *METAS)


def text_of(kind: str, size: int, *, cpu: str) -> bytes:
    """The pod's JSON. Its priority is high, so that it may preempt others."""
    spec = {"schedulerName": "default-scheduler", "priority": 10, "overhead": {"cpu": cpu}}
    meta = {"name": "hostile", "namespace": "default", "uid": "hostile", "resourceVersion": "1"}
    own = {"containers": [{"name": "main", "image": "one"}], **(SPECS[kind](size) if kind in SPECS else {})}
    return _encode({"metadata": meta | (METAS[kind](size) if kind in METAS else {}), "spec": spec | own})


class InMemoryScheduler:
    """A scheduler with an API server that carries out its decisions.

    Args:
        nodes: the number of nodes.
        crowded: True to fill most of each node with a pod of low priority.
    """

    def __init__(self, nodes: int, *, crowded: bool) -> None:
        self._pods: dict[PodKey, Pod] = {}
        self._now_s = 1000.0
        self._births = count(2)
        self.longest_ns = 0
        observer = Observer()
        observer.stopwatch = time.process_time  # it ends the turns of long work
        parts = parts_of(minor=MINOR, observer=observer)
        self._queue = parts.queue
        self.scheduler = Scheduler.of(parts)
        self._nodes = [self._node(i) for i in range(nodes)]
        for node in self._nodes:
            self.send(ObjectUpdated(NODE, node))
        for i in range(nodes):
            cpu = "48" if crowded else "1"
            app = {"app": f"a{i % 50}"}
            self.add(a_pod(f"b{i}", on=f"n{i}", cpu=cpu, memory="1Gi", labels=app))

    def _node(self, i: int, **more: str) -> Node:
        labels = {HOSTNAME: f"n{i}", ZONE: f"z{i % ZONES}", "size": f"{i}", **more}
        taints = [Taint(key="own", value=f"n{i}", effect="PreferNoSchedule")] if i % 10 == 0 else []
        metadata = {"resource_version": str(next(self._births))}
        return a_node(f"n{i}", labels=labels, taints=taints, images=[([IMAGE], 2**28)], metadata=metadata)

    def add(self, pod: Pod) -> None:
        self._pods[pod.key] = pod
        self.send(ObjectUpdated(POD, pod))

    def update(self, new: Pod) -> Pod:
        new = replace(new, metadata=replace(new.metadata, resource_version=str(next(self._births))))
        self._pods[new.key] = new
        self.send(ObjectUpdated(POD, new))
        return new

    def delete(self, pod: Pod) -> None:
        del self._pods[pod.key]
        self.send(ObjectDeleted(POD, pod))

    def decide(self) -> None:
        """Schedule all pods that are ready, and bind them at once."""
        self._now_s += 60
        self.send(Tick())
        while self.scheduler.has_work:
            self.send(ScheduleOne())

    def send(self, event: CoreEvent) -> None:
        for instruction in self._timed(self.scheduler.handle, event, self._now_s):
            match instruction:
                case Write(write_id, BindPod(pod)):
                    self.send(Answered(write_id))
                    self.update(pod)

    def _timed[T](self, call: Callable[..., T], *arguments: Any) -> T:
        start = time.process_time_ns()
        result = call(*arguments)
        self.longest_ns = max(self.longest_ns, time.process_time_ns() - start)
        return result

    def steps(self, text: bytes) -> Iterator[None]:
        """Run a pod through its life. Yields after each step of `STEPS`."""
        pod = self._timed(_decode, text)
        yield
        self.add(pod)
        yield
        self.decide()
        yield
        self._queue.activate([pod])
        self.decide()
        yield
        self.heartbeat()
        yield
        self.send(ObjectUpdated(NODE, self._node(0, other="label")))
        self.decide()
        yield
        self.delete(self._pods[a_pod("b1").key])
        self.decide()
        yield
        self.plain()
        yield
        now = self._pods[pod.key]
        now = self.update(replace(now, status=replace(now.status, phase="Pending")))
        yield
        self.delete(now)
        yield

    def heartbeat(self) -> None:
        self.send(ObjectUpdated(NODE, self._node(2)))

    def plain(self, cpu: str = "1m", priority: int = 0) -> Pod:
        pod = a_pod(f"plain-{next(self._births)}", cpu=cpu, priority=priority)
        self.add(pod)
        self.decide()
        return pod


def measure(kind: str, nodes: int, size: int, *, crowded: bool) -> list[float]:
    """The CPU time of the longest event in each step, in milliseconds.

    Then follow the CPU times of a heartbeat and of a plain pod after the deletion.
    """
    text = text_of(kind, size, cpu="32" if crowded else "0")
    stage = InMemoryScheduler(nodes, crowded=crowded)
    stage.plain()
    stage.delete(stage.plain(cpu="1000", priority=5))  # the first preemption ranks all pods
    gc.collect()
    gc.freeze()
    spent = []
    stage.longest_ns = 0
    for _ in stage.steps(text):
        spent.append(stage.longest_ns / 1e6)
        stage.longest_ns = 0
    for after in (stage.heartbeat, stage.plain):
        after()
        start = time.process_time_ns()
        after()
        spent.append((time.process_time_ns() - start) / 1e6)
    gc.unfreeze()
    return spent


def left_over(kind: str, nodes: int, size: int) -> float:
    """The memory that a deleted pod leaves behind, in KiB. Others of its kind existed before it."""
    stage = InMemoryScheduler(nodes, crowded=False)
    for _ in stage.steps(text_of("plain", size, cpu="0")):
        pass
    text = text_of(kind, size, cpu="0")
    stage.add(a_pod("b1", on="n1", cpu="1", memory="1Gi", labels={"app": "a1"}))
    gc.collect()
    tracemalloc.start()
    for _ in stage.steps(text):
        pass
    gc.collect()
    stayed, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    return stayed / 1024


def parser() -> argparse.ArgumentParser:
    options = argparse.ArgumentParser(
        prog="python -m hack.bench hostile", description="Measures how much one very large pod delays all others."
    )
    options.add_argument("--nodes", type=int, default=5000, help="%(default)s if absent")
    options.add_argument("--bytes", type=int, default=LARGEST, help="of the pod, as JSON; %(default)s if absent")
    options.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS), metavar="KIND", help="all if absent")
    options.add_argument("--memory", action="store_true", help="also measure the memory that is left behind")
    return options


def main(arguments: Sequence[str] | None = None) -> None:
    options = parser().parse_args(arguments)
    longest = (0.0, "")
    heads = (*STEPS, "gone: node", "gone: pod", *(("KiB",) if options.memory else ()))
    for crowded in (False, True):
        print("\nnodes without room" if crowded else f"{options.nodes} nodes with room: ms of CPU in one piece")
        print(f"{'':30}" + "".join(f"{head:>11}" for head in heads))
        for kind in options.kinds:
            figures = measure(kind, options.nodes, options.bytes, crowded=crowded)
            longest = max(longest, (max(figures), kind))
            if options.memory and not crowded:
                figures.append(left_over(kind, options.nodes, options.bytes))
            print(f"{kind:30}" + "".join(f"{figure:>11.1f}" for figure in figures), flush=True)
    longest_ms, kind = longest
    print(f"\nlongest: {longest_ms:.0f} ms ({kind}); the bound is {BOUND_MS} ms")
    if longest_ms > BOUND_MS:
        raise SystemExit(1)


if __name__ == "__main__":
    gc.set_threshold(*COLLECT_AFTER)
    main()
