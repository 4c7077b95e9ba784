"""`python -m hack.suites.reload`: good and bad reloads under load, on a leader and a standby.

Exits with 1 if a pod is lost, if parts of two configurations decide together, if a replica pauses, or if it grows.
"""

import argparse
import asyncio
import json
import random
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http.server import ThreadingHTTPServer
from pathlib import Path
from typing import Any

from e2e.controlplane import build
from hack.suites.api_servers import cluster_named
from hack.suites.reload.generations import COLOURS, REFUSED, ColourExtender, colour_of, coloured_nodes
from hack.suites.reload.reloading import Reloads, stream_pods
from hack.suites.soak.growth import ALLOWED, Sample, growth, look
from testkit.live.manifests import a_pod
from testkit.live.volume_claims import a_volume
from testkit.servers.client import collection_path
from testkit.servers.clusters import Cluster

from berth.kube.credentials import CredentialKeeper, choose_source
from berth.kube.session import ApiSession

FEWEST_FOR_GROWTH = 200  # a shorter run is all warm-up


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m hack.suites.reload", description=__doc__)
    parser.add_argument("--reloads", type=int, default=1000)
    parser.add_argument("--pods-per-second", type=float, default=50.0, help="at most")
    parser.add_argument("--volumes", type=int, default=500, help="objects that new plugins have to read")
    parser.add_argument("--waiting", type=int, default=200, help="pods that wait all the time; most are gated")
    parser.add_argument("--pause-ms", type=float, default=50.0, help="the longest pause that is allowed")
    parser.add_argument("--clock", choices=("wall", "cpu"), default="wall", help="of pauses; cpu on a busy machine")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--server", choices=("embedded", "real"), default="real")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, help="minor version of the real API server")
    parser.add_argument("--logs", type=Path, help="an empty folder in which the replicas' logs stay")
    return parser


def _objects(arguments: argparse.Namespace) -> Iterator[dict[str, Any]]:
    yield from (nodes := coloured_nodes())
    for number in range(arguments.volumes):
        yield a_volume(f"volume-{number}", "local", nodes[number % len(nodes)]["metadata"]["name"])
    for number in range(arguments.waiting):
        yield a_pod(f"waiting-{number}", cpu="1000", schedulingGates=[{"name": "never"}] if number % 50 else [])


async def _create(cluster: Cluster, objects: Iterator[dict[str, Any]]) -> None:
    async with ApiSession(await CredentialKeeper.open(choose_source(str(cluster.kubeconfig)))) as session:

        async def work() -> None:
            for each in objects:
                await session.request("POST", collection_path(each), json.dumps(each).encode())

        await asyncio.gather(*(work() for _ in range(16)))


def _reload_often(reloads: Reloads, times: int, chance: random.Random) -> dict[str, list[Sample]]:
    """Returns a sample of each replica after each reload."""
    samples = {replica.name: list[Sample]() for replica in reloads.replicas}
    for number in range(1, times + 1):
        choices = [colour for colour in COLOURS if colour != reloads.colour] + [REFUSED] * (number < times)
        reloads.reload(chance.choice(choices), is_last=number == times)
        for each in reloads.replicas:
            samples[each.name].append(look(each.pid, at_s=time.monotonic(), tasks=each.tasks, log=each.log))
    return samples


def _report(arguments: argparse.Namespace, reloads: Reloads, samples: dict[str, list[Sample]], nodes: list[str]) -> int:
    violations = reloads.violations + [f"a pod is on {node}" for node in nodes if colour_of(node) is None]
    for replica in reloads.replicas:
        name = replica.name
        pauses = replica.pause_ms
        grown = {what: growth(samples[name], what) for what in ALLOWED}
        print(
            f"{name}: longest pause {pauses['wall']:.0f} ms, by CPU time {pauses['cpu']:.0f} ms;"
            f" {samples[name][-1].memory_kib / 1024:.0f} MiB ({grown['memory_kib'] / 1024:+.1f}),"
            f" files {grown['open_files']:+g}, tasks {grown['tasks']:+g}"
        )
        violations += replica.errors
        if pauses[arguments.clock] > arguments.pause_ms:
            violations.append(f"{name} paused for more than {arguments.pause_ms:g} ms")
        if arguments.reloads >= FEWEST_FOR_GROWTH:
            violations += [f"{name}: {what} grew by {by:g}" for what, by in grown.items() if by > ALLOWED[what]]
    for violation in violations:
        print(f"  {violation}")
    print(
        f"reload seed={arguments.seed}: {arguments.reloads} reloads, {reloads.refused} of them refused,"
        f" {len(nodes)} pods meanwhile, {len(violations)} violations"
    )
    return 1 if violations else 0


def main(words: Sequence[str] | None = None) -> int:
    arguments = _parser().parse_args(words)
    chance = random.Random(arguments.seed)
    stop = threading.Event()
    with ExitStack() as stack:
        folder = arguments.logs or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="berth-reload-")))
        cluster = stack.enter_context(cluster_named(arguments.server, folder, arguments.kubernetes))
        asyncio.run(_create(cluster, _objects(arguments)))
        threads = stack.enter_context(ThreadPoolExecutor())
        extender = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), ColourExtender))
        threads.submit(extender.serve_forever)
        stack.callback(extender.shutdown)
        reloads = Reloads(cluster, folder, f"http://127.0.0.1:{extender.server_port}", chance)
        reloads.write(COLOURS[0])
        for replica in reloads.replicas:
            stack.enter_context(replica).wait_log("leader: ")
        stream = threads.submit(stream_pods, cluster.api, arguments.pods_per_second, stop)
        stack.callback(stop.set)
        samples = _reload_often(reloads, arguments.reloads, chance)
        stop.set()
        nodes = stream.result()
        for replica in reloads.replicas:
            replica.new_lines()
        reloads.replicas[0].terminate()
        reloads.probe()  # by the former standby
    return _report(arguments, reloads, samples, nodes)


if __name__ == "__main__":
    sys.exit(main())
