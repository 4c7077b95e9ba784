"""Counts the racks that gangs use, with and without NetworkTopology. Needs no server.

python -m hack.bench racks --jobs 2500 --seed 1 --seeds 5

Jobs of 1 to 64 whole nodes arrive at 85 % load, in virtual time. The gangs have no limits. Each row adds up all seeds.

  used/needed  the racks used, divided by those that the same gangs need in an empty cluster
  all jobs     the same with the jobs of one node, which always use the one rack that they need
  fewest       the gangs that took the fewest blocks, and then racks, that the free nodes allowed at that moment
  changes      how often the next rank is in another rack; "least" is the racks of each gang, less one

The ratios depend on the seed, because a cluster that is nearly full has only scattered nodes left.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

import msgspec
from testkit.builders.config import with_profile
from testkit.drivers.rack_cluster import RackCluster, rack_profile
from testkit.generators.rack_jobs import GPUS_PER_NODE, TREES, Tally, nodes_of, seeded_jobs, tree_of
from testkit.live.quotas import team_pods

from berth.tools.simulate.results import Simulation

SMALL_PODS = 32  # of half a node each, so they fit in two racks of 8
_COLUMNS = ("tree", "plugin", "gangs", "used/needed", "all jobs", "fewest", "changes", "least", "mean wait s", "CPU s")
_COUNTS = ("gangs", "used", "needed", "tightest", "changes")
_ROW = "{:22}{:8}{:>7}{:>13}{:>10}{:>9}{:>9}{:>7}{:>13}{:>7}"


def small_pods(*, has_plugin: bool) -> tuple[int, int]:
    """Let `berth simulate` place small pods with DevicePacking on 8 racks of 8. Return the nodes and racks in use."""
    tree = tree_of([8] * 8, 2)
    objects = [*nodes_of(tree), *team_pods("default", SMALL_PODS, GPUS_PER_NODE // 2)]
    profile = rack_profile({"name": "DevicePacking", "weight": 100}, has_plugin=has_plugin)
    with tempfile.TemporaryDirectory() as folder:
        source = Path(folder, "cluster.json")
        source.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        config = Path(folder, "config.json")
        config.write_text(json.dumps(with_profile(**profile)))
        command = [sys.executable, "-m", "berth", "simulate", str(source), f"--config={config}", "--output=json"]
        answer = subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout
    (run,) = msgspec.json.decode(answer, type=Simulation).runs
    if len(run.bound) != SMALL_PODS:
        raise ValueError(f"only {len(run.bound)} of {SMALL_PODS} small pods are bound")
    nodes = {step.node for step in run.bound}
    return len(nodes), len({tree[node] for node in nodes})


def _shares(it: Tally, single_jobs: int) -> tuple[str, str, str]:
    of_all = f"{(it.used + single_jobs) / (it.needed + single_jobs):.3f}"
    return (f"{it.used / it.needed:.3f}", of_all, f"{it.tightest / it.gangs:.1%}") if it.gangs else ("", of_all, "")


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(
        prog="python -m hack.bench racks", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--jobs", type=int, default=2500, help="%(default)s if absent")
    parser.add_argument("--seed", type=int, default=1, help="%(default)s if absent")
    parser.add_argument("--seeds", type=int, default=1, help="how many seeds, from --seed on; %(default)s if absent")
    parser.add_argument("--plugin", choices=("on", "off"), help="both if absent")
    parser.add_argument("--no-held-room", action="store_true", help="hold no free nodes for gangs that wait long")
    options = parser.parse_args(arguments)
    for name in ("jobs", "seeds"):
        if (count := getattr(options, name)) < 1:
            parser.error(f"--{name} must be at least 1, got {count}")
    switches = [options.plugin] if options.plugin else ["on", "off"]
    print(_ROW.format(*_COLUMNS))
    for name, make in TREES.items():
        tree = make()
        for switch in switches:
            start_s = time.process_time()
            it = Tally(tree)
            waits_s = []
            for seed in range(options.seed, options.seed + options.seeds):
                cluster = RackCluster(tree, has_plugin=switch == "on", holds_room=not options.no_held_room)
                cluster.play(seeded_jobs(options.jobs, len(tree), seed))
                for count in _COUNTS:
                    setattr(it, count, getattr(it, count) + getattr(cluster.tally, count))
                waits_s += cluster.waits_s
            shares = _shares(it, options.jobs * options.seeds - it.gangs)
            times = f"{statistics.mean(waits_s):.1f}", f"{time.process_time() - start_s:.0f}"
            print(_ROW.format(name, switch, it.gangs, *shares, it.changes, it.least_changes, *times), flush=True)
    for switch in switches:
        nodes, racks = small_pods(has_plugin=switch == "on")
        print(f"{SMALL_PODS} pods of half a node, plugin {switch}: {nodes} nodes in {racks} of 8 racks")


if __name__ == "__main__":
    main()
