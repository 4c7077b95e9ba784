"""CPU time and peak memory of the commands on a generated cluster, from files and on a real API server.

    python -m hack.bench commands --sizes 50 500 --seed 7
    python -m hack.bench commands --sizes 5000 --only 'jobs|queues'

A cluster has 20 pods for each node. `size` and the table get as many pods or jobs as the cluster has nodes. The rows
"msgspec" are lower bounds. A command that fails, or is killed at the limit, makes the exit code 1.
"""

import argparse
import json
import multiprocessing
import re
import shlex
import sys
import tempfile
from collections.abc import Iterator, Mapping
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from itertools import groupby
from pathlib import Path

import yaml
from e2e.controlplane import build
from e2e.gobuild import AssetsError
from e2e.volcano.manager import install_definitions
from hack.bench.batch import OWN_DEFINITIONS
from hack.bench.commands.cluster import GPUS_PER_NODE, WAITING_POD, GeneratedCluster, job_table
from hack.bench.commands.exports import write_json, write_yaml
from hack.bench.commands.process_cost import Cost, cost_of
from hack.bench.realistic import Json
from hack.bench.run import built_assets
from hack.bench.size import workloads
from testkit.gpu_teams import CONFIG
from testkit.live.manifests import a_pod
from testkit.live.quotas import a_gpu_node
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.controlplane import ControlPlane, ControlPlaneError

from berth.api.json_objects import without

PODS_PER_NODE = 20
TABLE_NODES = 64
CREATORS = 8
_DECODE = "python -c 'import gc, msgspec, zstandard; gc.disable(); msgspec.json.{}'"
_WITH = "--config scheduler.yaml"
_POD = "{1} -n {0}".format(*WAITING_POD)
FROM_FILES = {
    "msgspec, JSON": _DECODE.format('decode(open("cluster.json", "rb").read())'),
    "`dump`, JSON": f"berth dump cluster.json {_WITH} -o cluster.dump",
    "`jobs`, JSON": f"berth jobs -A cluster.json {_WITH}",
    "`queues`, JSON": f"berth queues cluster.json {_WITH}",
    "`jobs`, YAML": f"berth jobs -A cluster.yaml {_WITH}",
    "msgspec, dump": _DECODE.format('Decoder().decode_lines(zstandard.open("cluster.dump").read())'),
    "`jobs`, dump": "berth jobs -A cluster.dump",
    "`queues`, dump": "berth queues cluster.dump",
    "`dump --hide-names`": "berth dump cluster.dump --hide-names -o hidden.dump",
    "`why POD`": f"berth why {_POD} cluster.dump",
    "`why -A`": "berth why -A cluster.dump",
    "`why -f`": "berth why -f pod.json cluster.dump",
    "`why -A -o html`": "berth why -A cluster.dump -o html",
    "`ui`, until it serves": "berth ui cluster.dump",
    "`simulate`": "berth simulate cluster.dump",
    "`simulate --anew`": "berth simulate cluster.dump --anew",
    "`simulate --drain`": "berth simulate cluster.dump --drain node-1",
    "`simulate --until-full`": "berth simulate cluster.dump --until-full pod.json",
    "`simulate --empty-nodes 3`": "berth simulate cluster.dump --empty-nodes=3 -o plan.yaml",
    "`simulate`, a table of jobs": "berth simulate gpus.json jobs.csv",
    "`size`": "berth size services.json --node cpu=8,memory=32Gi",
}
LIVE = {
    "`dump`, live": f"berth dump {_WITH} -o live.dump",
    "`jobs`, live": f"berth jobs -A {_WITH}",
    "`queues`, live": f"berth queues {_WITH}",
    "`why POD`, live": f"berth why {_POD} {_WITH}",
    "`why -A`, live": f"berth why -A {_WITH}",
    "`simulate --drain`, live": f"berth simulate live --drain node-1 {_WITH}",
    "`simulate --empty-nodes 3`, live": f"berth simulate live --empty-nodes=3 {_WITH} -o live-plan.yaml",
    "`move --dry-run`, live": f"berth move live-plan.yaml --dry-run {_WITH}",
    "`release-holds`, live": "berth release-holds",
    "`doctor`, live": "berth doctor --config running.yaml",
    "`shadow`, live, until it is idle": f"berth shadow {_WITH}",
    "`run --record`, live, until it is idle": "berth run --config running.yaml --secure-port 0 --record records",
    "`replay` of that live run": "berth replay records",
}
_SERVERS = "ui", "shadow", "run"
_PROGRAMS = {"python": sys.executable, "berth": str(Path(sys.executable).with_name("berth"))}
_CREATION_ORDER = "Namespace", "Node", "Queue", "PodGroup", "Deployment", "ReplicaSet", "Job", "Pod"

type Results = dict[str, dict[int, Cost]]  # by row and number of nodes


def write_files(folder: Path, objects: list[Json], nodes: int, seed: int, *, with_yaml: bool) -> None:
    contents = {
        "cluster.json": {"apiVersion": "v1", "items": objects, "kind": "List"},
        "gpus.json": [a_gpu_node(f"node-{index}", GPUS_PER_NODE) for index in range(TABLE_NODES)],
        "services.json": list(workloads(nodes, seed)),
        "pod.json": a_pod("copy", cpu="4"),
    }
    for name, content in contents.items():
        write_json(folder / name, content)
    if with_yaml:
        write_yaml(folder / "cluster.yaml", contents["cluster.json"])
    (folder / "jobs.csv").write_text("".join(job_table(nodes, TABLE_NODES * GPUS_PER_NODE, seed)), "utf-8")
    config = yaml.safe_load(CONFIG.read_text("utf-8"))
    config["profiles"].append({"schedulerName": "default-scheduler"})
    (folder / "scheduler.yaml").write_text(json.dumps(config), "utf-8")


def write_running_config(folder: Path, kubeconfig: str) -> None:
    config = json.loads((folder / "scheduler.yaml").read_text("utf-8"))
    config |= {"clientConnection": {"kubeconfig": kubeconfig}, "leaderElection": {"leaderElect": False}}
    (folder / "running.yaml").write_text(json.dumps(config), "utf-8")


def create_all(api: ApiClient, objects: list[Json]) -> None:
    """Create exported objects. Each gets a new UID, and a running pod gets its status. Raises `ApiError`."""
    new_uids = {}

    def create(obj: Json) -> None:
        owners = [{**each, "uid": new_uids[each["uid"]]} for each in obj["metadata"].get("ownerReferences", ())]
        created = api.create({**obj, "metadata": {**without(obj["metadata"], "uid"), "ownerReferences": owners}})
        new_uids[obj["metadata"]["uid"]] = created["metadata"]["uid"]
        if obj["kind"] == "Pod" and "nodeName" in obj["spec"]:
            api.put(f"{object_path(created)}/status", {**created, "status": created["status"] | obj["status"]})

    install_definitions(api, OWN_DEFINITIONS)
    ordered = sorted(objects, key=lambda obj: _CREATION_ORDER.index(obj["kind"]))
    with ThreadPoolExecutor(CREATORS) as pool:
        for _, of_kind in groupby(ordered, key=lambda obj: obj["kind"]):
            list(pool.map(create, of_kind))


def costs(rows: Mapping[str, str], folder: Path, kubeconfig: str, limit_s: int) -> Iterator[tuple[str, Cost]]:
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as small_parent:
        for name, command in rows.items():
            program, *words = shlex.split(command)
            arguments = [_PROGRAMS[program], *words], folder, kubeconfig, limit_s
            yield name, small_parent.submit(cost_of, *arguments, serves=words[0] in _SERVERS).result()


def measure(nodes: int, options: argparse.Namespace) -> Iterator[tuple[str, Cost]]:
    """Yield the cost of each selected row. The dump is always written, because other rows read it."""
    files = {name: it for name, it in FROM_FILES.items() if re.search(options.only, name) or "-o cluster.dump" in it}
    live = {name: command for name, command in LIVE.items() if re.search(options.only, name)}
    objects = GeneratedCluster(nodes, PODS_PER_NODE * nodes, options.seed).objects
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_files(folder, objects, nodes, options.seed, with_yaml=any("YAML" in row for row in files))
        yield from costs(files, folder, "none", options.limit_s)
        if live:
            with ControlPlane(built_assets(options.kubernetes), benchmark=True) as plane:
                create_all(plane.client(), objects)
                write_running_config(folder, str(plane.admin_kubeconfig))
                yield from costs(live, folder, str(plane.admin_kubeconfig), options.limit_s)


def cell(cost: Cost) -> str:
    if cost.failure:
        return f"over {cost.cpu_s:.0f} s" if cost.failure == "killed" else "failed"
    return f"{cost.cpu_s:.1f} s, {cost.memory_mib} MiB"


def report(results: Results, sizes: list[int]) -> str:
    head = ["| Command | " + " | ".join(f"{nodes} nodes" for nodes in sizes) + " |", "|---|" + "--:|" * len(sizes)]
    rows = (f"| {name} | {' | '.join(cell(row[nodes]) for nodes in sizes)} |" for name, row in results.items())
    return "\n".join([*head, *rows])


def main(words: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m hack.bench commands",
        description="The cost of the commands.",
        formatter_class=argparse.ArgumentDefaultsHelpFormatter,
    )
    parser.add_argument("--sizes", type=int, nargs="+", default=[50, 500, 5000], help="numbers of nodes")
    parser.add_argument("--seed", type=int, default=1, help="of the generated inputs")
    parser.add_argument("--only", type=re.compile, default="", metavar="REGEX", help="selects rows by their names")
    parser.add_argument("--limit-s", type=int, default=120, help="the CPU time after which a command is killed")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, choices=build.minors(), help="the servers' minor")
    options = parser.parse_args(words)
    if min(options.sizes) < 10:
        parser.error(f"--sizes: want at least 10 nodes, got {min(options.sizes)}")
    results: Results = {}
    try:
        for nodes in options.sizes:
            for name, cost in measure(nodes, options):
                results.setdefault(name, {})[nodes] = cost
                print(f"{nodes} nodes, {name}: {cell(cost)} {cost.failure}", file=sys.stderr, flush=True)
    except (ApiError, AssetsError, ControlPlaneError) as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    print(report(results, options.sizes))
    return int(any(cost.failure for row in results.values() for cost in row.values()))


if __name__ == "__main__":
    sys.exit(main())
