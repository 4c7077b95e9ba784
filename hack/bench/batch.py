"""Measures batch jobs in Volcano's PodGroups and Queues on a real API server, beside plain pods or Volcano's scheduler.

    python -m hack.bench batch --volcano
    python -m hack.bench batch --nodes 50 --pods 200 --sizes 1 20 --large-pods 0

Each measurement has a new control plane in which all jobs wait. Times and CPU count from the start of the scheduler's
process. Volcano's scheduler is built on first use. A measurement that fails leaves its row without figures, and the
exit code is 1.
"""

import argparse
import asyncio
import compileall
import dataclasses
import json
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from e2e.controlplane import build
from e2e.gobuild import AssetsError
from e2e.volcano.build import SCHEDULER
from hack.bench.batch_scene import NODE_GPUS, SCHEDULER_NAME, BatchScene, encoded, set_up
from hack.bench.drain import ALL_PODS, Drain, MeasurementError, Target, open_session, running, version_now
from hack.bench.results import REQUESTS_PER_S
from hack.bench.run import built_assets, scheduler_configuration
from testkit.operators.stage import guide_config
from testkit.servers.client import ApiClient, ApiError
from testkit.servers.controlplane import ControlPlane, ControlPlaneError
from testkit.servers.scheduler import COMMAND
from testkit.servers.usage import usage_of

import berth
from berth.process.runtime.asyncio_tasks import end

BERTH: Final = "Berth"
VOLCANO: Final = "Volcano"
OWN_DEFINITIONS: Final = (Path(__file__).parents[2] / "deploy" / "volcano-crds.yaml",)
VOLCANO_GROUPS: Final = ("scheduling", "nodeinfo", "topology", "shard")  # the APIs that its scheduler reads
# As in Volcano's chart, but with `capacity` for `proportion`, which ignores what a Queue deserves.
VOLCANO_TIERS: Final = (
    ("priority", "gang", "conformance"),
    ("overcommit", "drf", "predicates", "capacity", "nodeorder", "binpack"),
)
LEASE_FOLDERS: Final = (b"/registry/leases", b"/registry/peerserverleases")  # in etcd
TIMES: Final = "\N{MULTIPLICATION SIGN}"
POLL_S: Final = 0.1  # the precision of the table
QUIET_S: Final = 3.0  # without a write, after which none is expected: both schedulers pause for up to a second


class Figures(NamedTuple):
    last_binding_s: float
    last_write_s: float
    cpu_ms_per_pod: float  # until the last write


Results = Mapping[tuple[BatchScene, str], Figures | None]
"""The figures by scene and scheduler. None stands for a measurement that failed."""


class LastWrite:
    """The time of a scheduler's last write to any object, and its CPU time until then. Both come from polling etcd."""

    def __init__(self, plane: ControlPlane, pid: int) -> None:
        self._etcd = ApiClient(plane.etcd_url)
        self._pid = pid
        self.at_s = time.monotonic()
        self.cpu_s = 0.0

    async def follow(self, bound: asyncio.Event) -> None:
        """Returns when *bound* is set and the writes have ceased."""
        seen = 0
        while not bound.is_set() or time.monotonic() < self.at_s + QUIET_S:
            writes = await asyncio.to_thread(stored_writes, self._etcd)
            if writes != seen:
                seen = writes
                self.at_s = time.monotonic()
                self.cpu_s = usage_of(self._pid).cpu_s
            await asyncio.sleep(POLL_S)


def stored_writes(etcd: ApiClient) -> int:
    """All writes so far, but for those with which the API server renews its leases."""
    ranges = [{"key": encoded(each + b"/"), "range_end": encoded(each + b"0")} for each in LEASE_FOLDERS]
    answer = etcd.post("/v3/kv/txn", {"success": [{"requestRange": each} for each in ranges]})
    leases = [lease for each in answer["responses"] for lease in each["response_range"].get("kvs", ())]
    return int(answer["header"]["revision"]) - sum(int(lease["version"]) for lease in leases)


def berth_command(plane: ControlPlane, scene: BatchScene) -> list[str]:
    """Jobs get the configuration of the guide for GPUs, and plain pods the default profile."""
    fields = guide_config() if scene.members else {"profiles": [{"schedulerName": SCHEDULER_NAME}]}
    config = scheduler_configuration(plane, **fields)
    return [str(COMMAND), f"--config={config}", "--secure-port=0"]


def volcano_command(plane: ControlPlane) -> list[str]:
    config = plane.folder / "volcano" / "scheduler.conf"  # alone in its folder, which the scheduler watches
    config.parent.mkdir()
    tiers = [{"plugins": [{"name": name} for name in tier]} for tier in VOLCANO_TIERS]
    config.write_text(json.dumps({"actions": "enqueue, allocate, backfill", "tiers": tiers}), encoding="utf-8")
    return [
        "env",
        f"DEBUG_SOCKET_DIR={plane.folder}",  # or it leaves a socket in /tmp
        str(SCHEDULER.ensure()),
        f"--kubeconfig={plane.admin_kubeconfig}",
        f"--scheduler-conf={config}",
        f"--kube-api-qps={REQUESTS_PER_S}",
        f"--kube-api-burst={REQUESTS_PER_S}",
        "--leader-elect=false",
    ]


def volcano_definitions() -> list[Path]:
    """The files of Volcano's release that its scheduler needs. Raises `AssetsError`."""
    folder = SCHEDULER.sources() / "config" / "crd" / "volcano" / "bases"
    return [file for group in VOLCANO_GROUPS for file in sorted(folder.glob(f"{group}.volcano.sh_*.yaml"))]


def measure(scheduler: str, scene: BatchScene, assets: Path, definitions: Sequence[Path], timeout_s: float) -> Figures:
    """Raises `ApiError`, `AssetsError`, `ControlPlaneError`, `MeasurementError` or `TimeoutError`."""
    with ControlPlane(assets, benchmark=True) as plane:
        command = berth_command(plane, scene) if scheduler == BERTH else volcano_command(plane)
        set_up(plane, scene, definitions)
        return asyncio.run(play(plane, scene, command, timeout_s))


async def play(plane: ControlPlane, scene: BatchScene, command: Sequence[str], timeout_s: float) -> Figures:
    """Runs a scheduler in a scene that is set up. Raises `MeasurementError`."""
    target = Target.of(plane)
    async with open_session(target) as session:
        version = await version_now(session, ALL_PODS)
        async with running(command, target, plane.folder / "scheduler.log") as process:
            start_s = time.monotonic()
            bound = asyncio.Event()
            last = LastWrite(plane, process.pid)
            following = asyncio.create_task(last.follow(bound))
            try:
                drained = await Drain(session, scene.workload(), process, ()).run(version, timeout_s)
                bound.set()
                await asyncio.wait_for(following, max(start_s + timeout_s - time.monotonic(), 2 * QUIET_S))
            except TimeoutError as error:
                raise MeasurementError(f"all pods are bound, but it still writes after {timeout_s} s") from error
            except (FileNotFoundError, ProcessLookupError) as error:
                raise MeasurementError("ended before its last write") from error
            finally:
                await end(following)
    binding_s = scene.pods / drained.pods_per_s_since_start
    return Figures(binding_s, max(binding_s, last.at_s - start_s), 1000 * last.cpu_s / scene.pods)


def row(results: Results, scene: BatchScene, scheduler: str) -> str:
    """One measurement. Its CPU time is compared with Berth's for as many plain pods on as many nodes."""
    figures = results[scene, scheduler]
    plain = results.get((dataclasses.replace(scene, members=0), BERTH))
    title = f"{_number(scene.pods)} plain pods"
    if scene.members:
        title = f"{_number(scene.jobs)} {TIMES} {_number(scene.members)}"
    cells = ["failed", "", "", ""]
    if figures is not None:
        ratio = f"{figures.cpu_ms_per_pod / plain.cpu_ms_per_pod:.2f}" if plain else ""
        cells = [f"{figures.last_binding_s:.1f}", f"{figures.last_write_s:.1f}", f"{figures.cpu_ms_per_pod:.2f}", ratio]
    return f"| {' | '.join([title, _number(scene.nodes), scheduler, *cells])} |"


def report(results: Results) -> str:
    """A Markdown table, with the rows of a scene together."""
    scenes = dict.fromkeys(scene for scene, _ in results)
    rows = [row(results, scene, name) for scene in scenes for name in (BERTH, VOLCANO) if (scene, name) in results]
    header = (
        f"| Jobs {TIMES} members | Nodes | Scheduler | Last binding, s | Last write, s | CPU ms/pod | CPU ÷ plain |"
    )
    return "\n".join([header, "|---|--:|---|--:|--:|--:|--:|", *rows])


def _number(count: int) -> str:
    return f"{count:,}".replace(",", " ") if count >= 10_000 else str(count)


def arguments(words: Sequence[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m hack.bench batch",
        description="Batch jobs in queues, on a real API server.",
        formatter_class=argparse.ArgumentDefaultsHelpFormatter,
    )
    parser.add_argument("--sizes", type=int, nargs="+", default=[1, 20, 500, 5000], help="members of a job, by scene")
    parser.add_argument("--pods", type=int, default=5000, help="of all jobs of a scene")
    parser.add_argument("--nodes", type=int, default=1000, help=f"each has {NODE_GPUS} GPUs, one for each pod")
    parser.add_argument("--queues", type=int, default=10, help="the jobs join them in turn")
    parser.add_argument("--large-pods", type=int, default=20_000, help="of one more job, for Berth alone; 0 for none")
    parser.add_argument("--large-nodes", type=int, default=3000, help="for that job")
    parser.add_argument("--volcano", action="store_true", help="also measure Volcano's scheduler with each of --sizes")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, choices=build.minors(), help="the servers' minor")
    parser.add_argument("--timeout-s", type=float, default=180.0, help="of one measurement")
    options = parser.parse_args(words)
    for flag in ("nodes", "queues", "large-nodes"):
        if (count := getattr(options, flag.replace("-", "_"))) < 1:
            parser.error(f"--{flag}: want at least 1, got {count}")
    for flag, pods, least, nodes in (
        ("pods", options.pods, 1, options.nodes),
        ("large-pods", options.large_pods, 0, options.large_nodes),
    ):
        if not least <= pods <= NODE_GPUS * nodes:
            parser.error(f"--{flag}: want {least} to {NODE_GPUS * nodes}, which fill {nodes} nodes, got {pods}")
    for size in options.sizes:
        if size < 1 or options.pods % size:
            parser.error(f"--sizes: want divisors of the {options.pods} pods, got {size}")
    return options


def planned(options: argparse.Namespace) -> list[tuple[BatchScene, str]]:
    """The measurements in order. Berth's follow each other, because the speed of a machine drifts."""
    plain = BatchScene(nodes=options.nodes, pods=options.pods, queues=options.queues, members=0)
    jobs = [dataclasses.replace(plain, members=size) for size in options.sizes]
    scenes = [plain, *jobs]
    if options.large_pods:
        large = dataclasses.replace(plain, nodes=options.large_nodes, pods=options.large_pods)
        scenes += [large, dataclasses.replace(large, members=large.pods)]
    return [(scene, BERTH) for scene in scenes] + [(scene, VOLCANO) for scene in jobs if options.volcano]


def main() -> int:
    options = arguments()
    results: dict[tuple[BatchScene, str], Figures | None] = {}
    try:
        assets = built_assets(options.kubernetes)
        if options.volcano:
            SCHEDULER.ensure()
        definitions = volcano_definitions() if options.volcano else OWN_DEFINITIONS
    except AssetsError as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    compileall.compile_dir(Path(berth.__file__).parent, quiet=1)  # or the plain pods, which come first, pay for it
    for scene, scheduler in planned(options):
        try:
            results[scene, scheduler] = measure(scheduler, scene, assets, definitions, options.timeout_s)
        except (ApiError, AssetsError, ControlPlaneError, MeasurementError, TimeoutError) as error:
            print(f"bench: {error}", file=sys.stderr)
            results[scene, scheduler] = None
        print(row(results, scene, scheduler), file=sys.stderr, flush=True)
    print(report(results))
    return int(None in results.values())


if __name__ == "__main__":
    sys.exit(main())
