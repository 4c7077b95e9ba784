"""The GPUs that each configuration allocates in `berth simulate`, on Alibaba's trace or on a generated mix.

Pods come one by one, in a random order, until they have asked for the load. With --pods-end, they ask for the load on
average, and a refused pod is dropped. Then only the time after the cluster has filled counts.

The trace is ``cluster-trace-gpu-v2023`` (Apache 2.0), with 1213 nodes and 6212 shared GPUs. The method is that of Weng
et al., "Beware of Fragmentation", USENIX ATC 2023, whose FGD allocates 95.4 % of the GPUs at a load of 130 %.
DevicePacking's constants were chosen on this trace, so it is no independent test of them.
"""

import argparse
import json
import random
import resource
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec
from hack.bench.packing_manifests import cluster_manifests, pod_manifests
from hack.bench.packing_trace import SOURCE, TraceError, read_nodes, read_pods
from testkit.generators.gpu_mix import WHOLE, GpuNode, GpuPod, arrivals, gpu_nodes, gpu_pods

from berth.api.json_objects import JsonObject
from berth.tools.simulate.results import Simulation

PACKING = "packing"
PACKING_CONFIG = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": "DevicePacking", "weight": 100}]}}}],
}
FULL_LOAD = 130  # percent, as in the paper
STEADY_LOAD = 95  # percent; the cluster is nearly full, but all pods could fit
LIVES = 5  # the length of a run in which pods end, in mean run times
FILLING_LIVES = 3  # by then the load is within 5 % of its mean
LARGE = 8  # GPUs; such a pod needs a whole node
GENERATED_NODES = 120  # a run takes seconds
COLUMNS = ("seed", "allocated", "first refusal", "8-GPU pods", "CPU s", "added ms/pod")


class Case(NamedTuple):
    """A cluster, and pods that come one a second. *runs_for_s* is empty if they never end."""

    nodes: list[GpuNode]
    pods: list[GpuPod]
    runs_for_s: list[int]
    shared: bool
    seed: int


class Figures(NamedTuple):
    """The result of a run. *allocated* and *first_refusal* are percent of all GPUs."""

    allocated: float
    first_refusal: float | None
    large_placed: int
    large: int


def a_case(nodes: list[GpuNode], pods: list[GpuPod], *, load: float, shared: bool, pods_end: bool, seed: int) -> Case:
    """Draw the order of the pods, and their run times. *load* is in percent of all GPUs."""
    if not shared:
        pods = [pod._replace(share_milli=WHOLE) for pod in pods]
    gpus = sum(node.gpus for node in nodes) * load / 100
    order = arrivals(pods, gpus * LIVES if pods_end else gpus, seed)
    chance = random.Random(f"run times {seed}")
    runs_for_s = [1 + int(chance.expovariate(LIVES / len(order))) for _ in order if pods_end]
    return Case(nodes, order, runs_for_s, shared, seed)


def manifests(case: Case) -> Iterator[JsonObject]:
    """All objects of the case. A pod's name ends with its place in the order."""
    yield from cluster_manifests(case.nodes, shared=case.shared)
    for number, pod in enumerate(case.pods):
        times = {}
        if case.runs_for_s:
            times["berth.dev/arrives-after"] = f"{number}s"
            times["berth.dev/runs-for"] = f"{case.runs_for_s[number]}s"
        yield from pod_manifests(f"pod-{number:06}", pod, times, shared=case.shared)


def simulate(case: Case, config: str) -> tuple[set[int], float]:
    """Run `berth simulate`. Return the numbers of the placed pods, and its seconds of CPU."""
    with tempfile.TemporaryDirectory() as folder:
        source = Path(folder, "cluster.json")
        source.write_bytes(msgspec.json.encode({"apiVersion": "v1", "kind": "List", "items": list(manifests(case))}))
        if config == PACKING:
            config = f"{folder}/packing.json"
            Path(config).write_text(json.dumps(PACKING_CONFIG))
        flags = ["--wait-at-most=0", f"--until={len(case.pods)}s"] if case.runs_for_s else ["--order=created"]
        command = [sys.executable, "-m", "berth", "simulate", str(source), f"--config={config}", f"--seed={case.seed}"]
        before_s = _children_cpu_s()
        answer = subprocess.run([*command, *flags, "--output=json"], stdout=subprocess.PIPE, check=True).stdout
    (run,) = msgspec.json.decode(answer, type=Simulation).runs
    return {int(step.pod.rpartition("-")[2]) for step in run.bound}, _children_cpu_s() - before_s


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def figures(case: Case, placed: set[int]) -> Figures:
    """Count the GPUs in use after each arrival. If pods end, *allocated* is their mean, and else the last count."""
    capacity_milli = WHOLE * sum(node.gpus for node in case.nodes)
    freed_milli = [0] * len(case.pods)
    used_milli = 0
    percents = []
    for number, pod in enumerate(case.pods):
        used_milli -= freed_milli[number]
        if number in placed:
            used_milli += pod.gpu_milli
            if case.runs_for_s and (end := number + case.runs_for_s[number]) < len(case.pods):
                freed_milli[end] += pod.gpu_milli
        percents.append(100 * used_milli / capacity_milli)
    start = len(case.pods) * FILLING_LIVES // LIVES if case.runs_for_s else 0
    counted = percents[start:] if case.runs_for_s else percents[-1:]
    large = {number for number, pod in enumerate(case.pods) if number >= start and pod.gpus == LARGE}
    first_refusal = next((percent for number, percent in enumerate(percents) if number not in placed), None)
    return Figures(sum(counted) / len(counted), first_refusal, len(large & placed), len(large))


def rows(case: Case, configs: Sequence[str]) -> Iterator[str]:
    """A line for each configuration. The added CPU is that of the whole command, against the first configuration."""
    first_cpu_s = None
    for config in configs:
        placed, cpu_s = simulate(case, config)
        found = figures(case, placed)
        refusal = "none" if found.first_refusal is None else f"{found.first_refusal:.1f} %"
        added = "-" if first_cpu_s is None else f"{1000 * (cpu_s - first_cpu_s) / len(case.pods):.2f}"
        first_cpu_s = first_cpu_s or cpu_s
        large = f"{found.large_placed}/{found.large}"
        yield _line((str(case.seed), f"{found.allocated:.2f} %", refusal, large, f"{cpu_s:.1f}", added), config)


def _line(cells: Sequence[str], config: str) -> str:
    return "".join(f"{cell:>{len(title) + 3}}" for cell, title in zip(cells, COLUMNS, strict=True)) + f"   {config}"


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m hack.bench packing", description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("folder", nargs="?", type=Path, metavar="FOLDER", help=f"the trace: {SOURCE}; default: a generated mix")
    add("--variant", help="the list of pods in the trace, such as multigpu50 or cpu250; default: default")
    add("--gpus", choices=("shared", "whole"), default="shared", help="claims of fractions, or each rounded up")
    add("--seed", type=int, nargs="+", default=[1], help="one run for each; default: 1")
    add(
        "--load", type=float, metavar="PERCENT", help=f"of all GPUs; default: {FULL_LOAD}, or {STEADY_LOAD} if pods end"
    )
    add("--pods-end", action="store_true", help="give the pods random run times")
    add("--config", action="append", metavar="FILE", help=f"or 'default' or '{PACKING}'; repeat it; default: these two")
    return parser


def main(arguments: Sequence[str] | None = None) -> int:
    parser = _parser()
    args = parser.parse_args(arguments)
    configs = args.config or ["default", PACKING]
    load = args.load if args.load is not None else STEADY_LOAD if args.pods_end else FULL_LOAD
    if not 1 <= load <= 1000:
        parser.error(f"--load: want a percentage from 1 to 1000, got {load:g}")
    if args.variant and not args.folder:
        parser.error("--variant needs the trace's FOLDER")
    for config in configs:
        if config not in ("default", PACKING) and not Path(config).is_file():
            parser.error(f"--config: want a file, 'default' or '{PACKING}', got {config!r}")
    try:
        nodes = read_nodes(args.folder) if args.folder else gpu_nodes(GENERATED_NODES)
        pods = read_pods(args.folder, args.variant or "default") if args.folder else gpu_pods()
        print(f"{len(nodes)} nodes, {sum(node.gpus for node in nodes)} {args.gpus} GPUs, load {load:g} %")
        print(_line(COLUMNS, "configuration"), flush=True)
        for seed in args.seed:
            case = a_case(nodes, pods, load=load, shared=args.gpus == "shared", pods_end=args.pods_end, seed=seed)
            if not case.pods:
                parser.error(f"--load: want enough for one pod, got {load:g}")
            for row in rows(case, configs):
                print(row, flush=True)
    except TraceError as error:
        print(f"packing: {error}", file=sys.stderr)
        return 1
    except subprocess.CalledProcessError as error:
        print(f"packing: berth simulate ended with {error.returncode}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
