"""Measures the CPU that waiting pods cost while the cluster changes in ways that cannot help them.

    python -m hack.bench waiting claims full-node --rounds 3
    python -m hack.bench waiting --in-memory

On the real API server, Berth and kube-scheduler take turns, and the figure is the share of a core. In memory, it is the
core's CPU time for one change, with the waiting pods and without them. Each waiting pod differs from all others.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

import aiohttp
from e2e.controlplane import build
from e2e.gobuild import AssetsError
from hack.bench import run
from hack.bench.drain import (
    ALL_PODS,
    CREATORS,
    QUIET_S,
    MeasurementError,
    Target,
    open_session,
    request,
    running,
    version_now,
)
from testkit.drivers.core_driver import parts_of
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.user_plugins import config_with
from testkit.live.manifests import a_node, a_pod, a_taint, keep_apart_from, near
from testkit.live.pod_groups import COSCHEDULING_PROFILE, CustomGroups, members
from testkit.live.quotas import a_quota, quota_profile
from testkit.servers.client import collection_path, object_path
from testkit.servers.controlplane import ControlPlane, ControlPlaneError, free_ports
from testkit.servers.usage import usage_of

from berth.api.json_objects import JsonObject, merge_patch
from berth.core.extending.plugin_class import describe
from berth.core.registry import IN_TREE
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.core_events import CoreEvent
from berth.testing.builders import an_object
from berth.v1 import Answer, Node, Plugin, Pod

DRA: Final = "resource.k8s.io/v1"
FULL: Final = {"kubernetes.io/hostname": "full"}
NODES: Final = (a_node("full", cpu="4", pods=2000, labels={"zone": "a"}), a_node("busy", labels={"zone": "b"}))
FILLER: Final = a_pod("filler", cpu="4", nodeName="full", labels={"app": "filler"})
OWN_WRITES: Final = 3  # of the API server within `QUIET_S`, such as its leases
FIRST_ATTEMPTS_S: Final = 180.0  # ample for 1000 pods on a busy machine

Change = tuple[str, JsonObject]
"""An HTTP method and its object."""


def pods_come_and_go(turn: int) -> list[Change]:
    pod = a_pod(f"passing-{turn}", cpu="1", nodeName="busy", labels={"app": "passing"})
    return [("POST", pod), ("DELETE", pod)]


def labels_of(obj: JsonObject) -> Callable[[int], list[Change]]:
    return lambda turn: [("PATCH", merge_patch(obj, {"metadata": {"labels": {"turn": str(turn)}}}))]


@dataclass(frozen=True, kw_only=True)
class Case:
    """Pods that wait, and the changes beside them.

    Attributes:
        waiting: gives the objects of the waiting pod with this number.
        changes: gives the requests of the change with this number.
        objects: exist from the start, besides the nodes.
        profile: fields of Berth's profile. Such a case runs only in memory, as does one with a user's *plugin*.
    """

    waiting: Callable[[int], Sequence[JsonObject]]
    changes: Callable[[int], list[Change]] = pods_come_and_go
    objects: Sequence[JsonObject] = ()
    pods: int = 1000
    changes_per_s: int = 40
    profile: JsonObject = field(default_factory=dict)
    plugin: type[Plugin] | None = None

    def all_objects(self) -> Iterator[JsonObject]:
        return itertools.chain(NODES, [FILLER], self.objects, *map(self.waiting, range(self.pods)))


def waiter(number: int, **fields: Any) -> JsonObject:
    return a_pod(f"waiting-{number}", **{"memory": f"{1000 + number}Ki", "labels": {"app": f"app-{number}"}, **fields})


def device_claim(name: str) -> JsonObject:
    one = {"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": 1}
    wanted = {"requests": [{"name": "gpu", "exactly": one}]}
    return an_object(DRA, "ResourceClaim", name, namespace="default", spec={"devices": wanted})


def with_device_claim(number: int) -> list[JsonObject]:
    name = f"claim-{number}"
    return [device_claim(name), waiter(number, resourceClaims=[{"name": "gpu", "resourceClaimName": name}])]


def volume_claim(name: str) -> JsonObject:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return an_object("v1", "PersistentVolumeClaim", name, namespace="default", spec=spec)


def with_volume_claim(number: int) -> list[JsonObject]:
    name = f"data-{number}"
    return [
        volume_claim(name),
        waiter(number, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": name}}]),
    ]


def spreading(number: int) -> list[JsonObject]:
    constraint = {"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"}
    selector = {"labelSelector": {"matchLabels": {"app": f"app-{number}"}}}
    return [waiter(number, topologySpreadConstraints=[constraint | selector])]


def taints_come(turn: int) -> list[Change]:
    """A node gets more and more taints, and then loses all but the first."""
    return [("PATCH", a_node("tainted", taints=[a_taint(f"taint-{each}") for each in range(1 + turn % 20)]))]


def gang(number: int) -> list[JsonObject]:
    form = CustomGroups()
    name = f"gang-{number}"
    return [form.group(name, 2), *members(form, name, 2, cpu=f"{1000 + number}m", nodeSelector=FULL)]


class NeedsLicence(Plugin):
    looks_at = "pods"

    def filter(self, pod: Pod, node: Node) -> Answer:
        is_served = any(each.metadata.labels.get("licence") == pod.metadata.labels["app"] for each in node.pods)
        return None if is_served else "node(s) had no licence server"


CASES: Final = {
    "claims": Case(
        waiting=with_device_claim,
        changes=lambda turn: labels_of(device_claim(f"claim-{turn % 10}"))(turn),
        objects=[an_object(DRA, "DeviceClass", "gpu", spec={})],
        changes_per_s=50,
    ),
    "full-node": Case(waiting=lambda number: [waiter(number, cpu="1", nodeSelector=FULL)], pods=20),
    "full-node-many": Case(waiting=lambda number: [waiter(number, cpu="1", nodeSelector=FULL)]),
    "volumes": Case(
        waiting=with_volume_claim, changes=labels_of(volume_claim("other")), objects=[volume_claim("other")]
    ),
    "affinity": Case(waiting=lambda number: [waiter(number, affinity=near(f"absent-{number}"))]),
    "anti-affinity": Case(
        waiting=lambda number: [waiter(number, nodeSelector=FULL, affinity=keep_apart_from("filler", "zone"))]
    ),
    "spread": Case(waiting=spreading),
    "ports": Case(
        waiting=lambda number: [waiter(number, host_port=80, nodeSelector=FULL)],
        objects=[a_pod("server", host_port=80, nodeName="full")],
    ),
    "node-labels": Case(
        waiting=lambda number: [waiter(number, nodeSelector={"pool": f"pool-{number}"})], changes=labels_of(NODES[1])
    ),
    "taints": Case(
        waiting=lambda number: [waiter(number, nodeSelector={"kubernetes.io/hostname": "tainted"})],
        changes=taints_come,
        objects=[a_node("tainted", taints=[a_taint("taint-0")])],
    ),
    "gangs": Case(waiting=gang, pods=100, profile=COSCHEDULING_PROFILE),
    "quotas": Case(
        waiting=lambda number: [waiter(number, cpu="1")],
        objects=[a_quota("default", {"cpu": "4"}, {"cpu": "4"})],
        profile=quota_profile(),
    ),
    "users-plugin": Case(waiting=lambda number: [waiter(number)], plugin=NeedsLicence),
}


class TimedCore(GroupSimulation):
    """Adds up the CPU time of the core in *cpu_s*."""

    def __init__(self, case: Case) -> None:
        self._plugin = None if case.plugin is None else describe(case.plugin)
        self.cpu_s = 0.0
        super().__init__(**{"plugins": {}, **case.profile})

    def _new_parts(self) -> Parts:
        if self._plugin is None:
            return super()._new_parts()
        return parts_of(config_with(self._plugin), registry={**IN_TREE, self._plugin.name: self._plugin})

    def send(self, event: CoreEvent) -> None:
        start_s = time.process_time()
        super().send(event)
        self.cpu_s += time.process_time() - start_s


def in_memory(case: Case, turns: int) -> tuple[float, float]:
    """Return the milliseconds of CPU and the attempts for one change."""
    core = TimedCore(case)
    for each in case.all_objects():
        core.put(each)
        core.run()
    core.run(QUIET_S)
    if others := [
        *core.bound("waiting"),
        *(each.key for each in core.queue.entries() if each.consecutive_errors_count),
    ]:
        raise MeasurementError(f"pod {others[0]} does not wait for an event: {core.recorded[-1].note}")
    core.cpu_s = 0.0
    core.cycles = 0
    for turn in range(turns):
        for method, obj in case.changes(turn):
            (core.delete if method == "DELETE" else core.put)(obj)
        core.run(1 / case.changes_per_s)
    return core.cpu_s * 1000 / turns, core.cycles / turns


async def send(session: aiohttp.ClientSession, changes: Sequence[Change]) -> None:
    for method, obj in changes:
        path = collection_path(obj) if method == "POST" else object_path(obj)
        body = {"gracePeriodSeconds": 0} if method == "DELETE" else obj
        headers = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else {}
        await request(session, method, path, json=body, headers=headers)


async def fill(target: Target, case: Case) -> None:
    objects = case.all_objects()
    async with open_session(target) as session:
        while some := list(itertools.islice(objects, CREATORS)):
            await asyncio.gather(*(send(session, [("POST", each)]) for each in some))


async def share_of_core(
    plane: ControlPlane, case: Case, template: str, seconds: float, turns: Iterator[int]
) -> tuple[float, float]:
    """Start a scheduler, and return its percent of a core during the changes, and their rate.

    If a busy API server stretches the changes, the percentage still refers to *seconds*, so that two stay comparable.
    """
    target = Target.of(plane)
    command = run.filled_in(
        template, config=run.scheduler_configuration(plane), port=free_ports(1)[0], assets=plane.assets
    )
    async with open_session(target) as session, running(command, target, plane.folder / "scheduler.log") as process:
        await first_attempts(session, f"last-{next(turns)}")
        start_s = time.monotonic()
        start_cpu_s = usage_of(process.pid).cpu_s
        count = round(seconds * case.changes_per_s)
        sent = []
        for number in range(count):
            await asyncio.sleep(start_s + number / case.changes_per_s - time.monotonic())
            sent.append(asyncio.ensure_future(send(session, case.changes(next(turns)))))
        await asyncio.gather(*sent)
        cpu_s = usage_of(process.pid).cpu_s - start_cpu_s
        elapsed_s = time.monotonic() - start_s
        return 100 * cpu_s / seconds, count / elapsed_s


async def first_attempts(session: aiohttp.ClientSession, name: str) -> None:
    """Wait until the scheduler has tried all pods, which it has once it binds a newer one, and has reported them."""
    await send(session, [("POST", a_pod(name, nodeSelector={"kubernetes.io/hostname": "busy"}))])
    end_s = time.monotonic() + FIRST_ATTEMPTS_S
    while not (
        await request(session, "GET", ALL_PODS, params={"fieldSelector": f"metadata.name={name},spec.nodeName=busy"})
    )["items"]:
        if time.monotonic() > end_s:
            raise MeasurementError(f"pod {name} is not bound after {FIRST_ATTEMPTS_S} s")
        await asyncio.sleep(0.5)
    earlier = 0
    while (version := int(await version_now(session, ALL_PODS))) > earlier + OWN_WRITES:
        if time.monotonic() > end_s:
            raise MeasurementError(f"the scheduler still writes after {FIRST_ATTEMPTS_S} s")
        earlier = version
        await asyncio.sleep(QUIET_S)


def compare(name: str, case: Case, options: argparse.Namespace) -> None:
    commands = {"berth": options.command, run.UPSTREAM: run.UPSTREAM_COMMAND}
    shares: dict[str, list[float]] = {each: [] for each in commands}
    turns = itertools.count()
    with ControlPlane(run.built_assets(options.kubernetes), benchmark=True) as plane:
        asyncio.run(fill(Target.of(plane), case))
        for _, (scheduler, command) in itertools.product(range(options.rounds), commands.items()):
            share, rate = asyncio.run(share_of_core(plane, case, command, options.seconds, turns))
            shares[scheduler].append(share)
            print(f"{name}, {scheduler}: {share:.1f} % at {rate:.0f} changes a second", file=sys.stderr, flush=True)
    ours, theirs = map(statistics.median, shares.values())
    print(f"{name:16}{case.pods:6}{ours:10.1f}{theirs:18.1f}{ours / theirs:8.2f}", flush=True)


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m hack.bench waiting", description="What waiting pods cost.")
    parser.add_argument("cases", nargs="*", help=f"of {', '.join(CASES)}; all that can run if absent")
    parser.add_argument("--in-memory", action="store_true", help="only Berth's core, without servers")
    parser.add_argument("--pods", type=int, help="waiting pods or gangs; as the case says if absent")
    parser.add_argument("--seconds", type=float, default=10.0, help="of changes; %(default)s if absent")
    parser.add_argument("--rounds", type=int, default=1, help="%(default)s if absent; the medians are compared")
    parser.add_argument("--command", default=run.BERTH_COMMAND, help="what is measured; Berth if absent")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, choices=build.minors(), help="the servers' minor")
    options = parser.parse_args(arguments)
    possible = [name for name, case in CASES.items() if options.in_memory or not (case.profile or case.plugin)]
    if unknown := [name for name in options.cases if name not in possible]:
        parser.error(f"case {unknown[0]!r}: want one of {', '.join(possible)}")
    header = (
        f"{'ms':>10}{'ms without':>12}{'attempts':>10}"
        if options.in_memory
        else f"{'Berth %':>10}{'kube-scheduler %':>18}{'ratio':>8}"
    )
    print(f"{'':16}{'pods':>6}{header}")
    try:
        for name in options.cases or possible:
            case = replace(CASES[name], pods=options.pods or CASES[name].pods)
            if options.in_memory:
                turns = max(1, round(options.seconds * case.changes_per_s))
                cpu_ms, attempts = in_memory(case, turns)
                idle_ms, _ = in_memory(replace(case, pods=0), turns)
                print(f"{name:16}{case.pods:6}{cpu_ms:10.2f}{idle_ms:12.2f}{attempts:10.1f}", flush=True)
            else:
                compare(name, case, options)
    except (AssetsError, ControlPlaneError, MeasurementError) as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
