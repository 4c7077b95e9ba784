"""Time and memory of the whole command `berth simulate`, from its start until its last line.

python -m bench simulate --nodes 5000 --pods 10000 [--case deployment] [flags of berth simulate]
python -m bench simulate --case week [--gangs 2000] [flags of berth simulate]
"""

import argparse
import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path

import yaml
from testkit.builders.config import with_profile
from testkit.live.manifests import a_node, a_pod
from testkit.live.quotas import GPU, a_quota, quota_profile
from testkit.worlds import a_workload

from berth.api.json_objects import JsonObject

CASES = ("pods", "deployment")
SIZES = 50
WEEK_NODES = 200
WEEK_GANGS = 2000
GPUS = 8  # per node
TEAMS = 10


def write(path: Path, objects: Iterable[JsonObject]) -> None:
    path.write_text(yaml.dump_all(objects, Dumper=yaml.CSafeDumper))


def pods(case: str, count: int) -> list[JsonObject]:
    if case == "deployment":
        return [a_workload("Deployment", "app", cpu="500m", replicas=count)]
    sizes = (number % SIZES for number in range(count))
    return [
        a_pod(f"p{n}", cpu=f"{100 + 10 * it}m", memory="1Gi", labels={"app": f"a{it}"}) for n, it in enumerate(sizes)
    ]


def write_pods(folder: Path, case: str, nodes: int, count: int) -> list[str]:
    """Write a cluster with waiting pods, and return the arguments that name it."""
    zones = ({"topology.kubernetes.io/zone": f"z{number % 3}"} for number in range(nodes))
    write(folder / "nodes.yaml", (a_node(f"n{number}", labels=zone) for number, zone in enumerate(zones)))
    write(folder / "pods.yaml", pods(case, count))
    return [str(folder)]


def write_week(folder: Path, gangs: int) -> list[str]:
    """Write nodes, quotas and a table of gangs, and return the arguments that name them.

    2000 gangs take a week, and ask for about 90% of its GPU hours. They arrive only by day, so many have to wait.
    """
    nodes = [a_node(f"n{number}", cpu="96", memory="1Ti") for number in range(WEEK_NODES)]
    for node in nodes:
        node["status"]["allocatable"][GPU] = node["status"]["capacity"][GPU] = str(GPUS)
    total = WEEK_NODES * GPUS
    write(folder / "cluster.yaml", [*nodes, *(a_quota(f"team-{n}", total // TEAMS, total) for n in range(TEAMS))])
    write(folder / "config.yaml", [with_profile(**quota_profile())])
    draw = random.Random(0)
    days = (number * 7 // WEEK_GANGS for number in range(WEEK_GANGS))
    arrivals_s = sorted(day * 86_400 + draw.randrange(12 * 3600) for day in days)
    rows = ["name,team,arrival,run time,members,cpu,memory,gpu"]
    for number, arrival_s in enumerate(arrivals_s[:gangs]):
        members = draw.choices((2, 4, 8, 16, 32), (35, 30, 20, 10, 5))[0]
        gpus = draw.choice((1, 2, 4, 8))
        run_s = draw.randrange(600, 34_000)
        rows.append(f"job-{number},team-{draw.randrange(TEAMS)},{arrival_s}s,{run_s}s,{members},{8 * gpus},64Gi,{gpus}")
    (folder / "jobs.csv").write_text("\n".join(rows) + "\n")
    return [str(folder / "cluster.yaml"), str(folder / "jobs.csv"), "--config", str(folder / "config.yaml")]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--nodes", type=int, default=5000)
    parser.add_argument("--pods", type=int, default=10_000)
    parser.add_argument("--gangs", type=int, default=WEEK_GANGS, help="play only the first so many of the week")
    cases = f"pods: manifests of {SIZES} sizes, in turn; week: gangs of {TEAMS} teams on {WEEK_NODES} nodes"
    parser.add_argument("--case", choices=(*CASES, "week"), action="append", help=cases)
    args, flags = parser.parse_known_args()
    for case in args.case or CASES:
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            given = (
                write_week(folder, args.gangs) if case == "week" else write_pods(folder, case, args.nodes, args.pods)
            )
            start_s = time.monotonic()
            with subprocess.Popen([sys.executable, "-m", "berth", "simulate", *given, *flags]) as child:
                _, status, usage = os.wait4(child.pid, 0)
            cpu_s = usage.ru_utime + usage.ru_stime
            wall_s = time.monotonic() - start_s
            print(f"{case}: {cpu_s:.1f} s CPU, {wall_s:.1f} s in all, {usage.ru_maxrss // 1024} MiB\n", flush=True)
            if status:
                return 1
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
