"""`python -m hack.suites.moves`: makes plans of moves, and carries them out on a real control plane.

kube-controller-manager replaces the pods and keeps the budgets. Pods are slow to start and to end. An older pod waits
for the same room, and another client uses up the budget at random times. Each third run is for a gang. The commands
have only the documented rights. The judge reads all versions of all pods from etcd.

With --pack, one cluster that is half full and evenly spread is packed as the chart's CronJob does it, with its rights.
"""

import argparse
import io
import math
import multiprocessing
import random
import sys
import tempfile
import threading
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, redirect_stderr, redirect_stdout
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import NamedTuple

import yaml
from e2e import helm
from e2e.controlplane import build
from e2e.helm import CHART
from e2e.upstream.nodes import HollowNodes
from hack.suites.api_servers import cluster_named
from testkit.live.pod_groups import COSCHEDULING_PROFILE, CustomGroups, install_crd
from testkit.live.scattered_pods import NODE_MILLI, ScatteredPods, serves
from testkit.live.scene import ALONE, Scene
from testkit.servers import history
from testkit.servers.client import NODES, ApiClient, ApiError
from testkit.servers.clusters import RealCluster

from berth.cli.main import main as berth
from berth.simulated.sandbox.nodes.hollow import Pace

_ROLE = Path(__file__).parents[2] / "examples" / "move" / "role.yaml"
_CONTROLLERS = "--controllers=deployment,replicaset,statefulset,disruption"
_NODES = 5
_SPARE_NODES = 2  # that a packed cluster may use beyond the lower bound


class _Stage(NamedTuple):
    server: str
    token: str
    etcd_url: str
    folder: Path
    flags: tuple[str, ...]


def _prepare(scene: ScatteredPods, chance: random.Random, is_gang: bool) -> list[str]:
    """Returns the pods that must get the room."""
    scene.start(
        ("Deployment", "web", 2 * _NODES, chance.randint(450, 600)),
        ("StatefulSet", "db", _NODES, chance.randint(450, 600)),
        ("ReplicaSet", "other", 1, 0),
    )
    short_milli = chance.randint(1, 1000)
    form = CustomGroups()
    scene.create(scene.too_large("older", short_milli))
    names = ["big-0", "big-1"] if is_gang else ["big"]
    pods = [scene.too_large(name, short_milli) for name in names]
    for each in (form.group("big", 2), *(form.join(pod, "big") for pod in pods)) if is_gang else pods:
        scene.create(each)
    return names


def _use_budget(scene: ScatteredPods, chance: random.Random, stop: threading.Event) -> None:
    left = 2
    while left and not stop.wait(chance.uniform(0, 1)):
        for pod in filter(serves, scene.api.items(scene.pods_path, {"labelSelector": "app=other"})):
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod["metadata"]["name"]}}
            try:
                scene.api.post(f"{scene.pods_path}/{pod['metadata']['name']}/eviction", eviction)
                left -= 1
            except ApiError as error:
                if error.status != HTTPStatus.TOO_MANY_REQUESTS:
                    raise


def faults_of(
    scene: ScatteredPods, names: Sequence[str], planned: set[str], versions: Sequence[history.Written]
) -> Iterator[str]:
    yield from (f"{name} still waits" for name in names if not scene.node_of(name))
    yield from (f"{name} is still held" for name in scene.held())
    serving = dict[str, bool]()
    counts = list[int]()
    evicted = set[str]()
    for _, pod in versions:
        meta = pod["metadata"]
        if meta["namespace"] == scene.name and (app := meta.get("labels", {}).get("app")):
            serving[meta["uid"]] = serves(pod)
            counts.append(sum(serving.values()))
            if "deletionTimestamp" in meta and app != "other":
                evicted.add(meta["uid"])
    if (fewest := min(counts[counts.index(scene.size) :])) < scene.size - 1:
        yield f"the budget was broken: {fewest} of {scene.size} pods were ready"
    if not planned or evicted != planned:
        yield f"planned: {sorted(planned)}, evicted: {sorted(evicted)}"


def _run(stage: _Stage, seed: int) -> Counter[str]:
    chance = random.Random(seed)
    since = history.etcd_revision(stage.etcd_url)
    stop = threading.Event()
    scene = ScatteredPods(ApiClient(stage.server, stage.token), f"run-{seed}", _NODES)
    names = _prepare(scene, chance, seed % 3 == 0)
    plan = stage.folder / f"{seed}.yaml"
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output), ThreadPoolExecutor() as threads:
        code = berth(["simulate", "live", "-n", scene.name, "--make-room", names[0], "-o", str(plan), *stage.flags])
        rival = threads.submit(_use_budget, scene, chance, stop)
        try:
            code = code or berth(["move", str(plan), "--yes", "--timeout=1m", *stage.flags])
        finally:
            stop.set()
    rival.result()
    planned = {each["uid"] for each in yaml.safe_load(plan.read_bytes())["moves"]} if plan.exists() else set()
    faults = list(faults_of(scene, names, planned, history.written(stage.etcd_url, "pods", since)))
    scene.remove()
    if code or faults:
        print(f"seed {seed}: exit code {code}", *faults, output.getvalue(), sep="\n", flush=True)
    return Counter(good=int(not (code or faults)), moves=len(planned), waits=output.getvalue().count("would violate"))


def _fill_half(scene: ScatteredPods, chance: random.Random, nodes: int) -> int:
    """Returns the fewest nodes that the requests need."""
    workloads = list[tuple[str, str, int, int]]()
    while (milli := sum(replicas * size for *_, replicas, size in workloads)) < nodes * NODE_MILLI / 2:
        kind = chance.choice(("Deployment", "StatefulSet"))
        workloads.append((kind, f"app{len(workloads)}", chance.randint(2, 6), chance.randint(200, 1200)))
    scene.start(*workloads)
    return math.ceil(milli / NODE_MILLI)


def _install_cron_job(api: ApiClient) -> list[list[str]]:
    """Creates its objects, and returns its commands."""
    values = "--set=packing.moves.enabled=true,packing.moves.maxMoves=1000", "--show-only=templates/moves.yaml"
    created = [api.create(it) for it in yaml.safe_load_all(helm.render(CHART, "berth", "default", *values)) if it]
    (job,) = (each for each in created if each["kind"] == "CronJob")
    pod = job["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    return [each["args"] for each in (*pod["initContainers"], *pod["containers"])]


def _allowed_changes(mover: ApiClient, node: str) -> Iterator[str]:
    """Yields the changes of a node that the CronJob's policy should have refused."""
    for field in ({"labels": {"a": "b"}}, {"annotations": {"a": "b"}}):
        try:
            mover.patch(f"{NODES}/{node}", {"metadata": field})
            yield f"the CronJob may set {field}"
        except ApiError as error:
            if "Berth may change only" not in str(error):
                raise


def _pack(stage: _Stage, seed: int, nodes: int) -> int:
    since = history.etcd_revision(stage.etcd_url)
    api = ApiClient(stage.server, stage.token)
    commands = _install_cron_job(api)
    token = api.post("/api/v1/namespaces/default/serviceaccounts/berth-moves/token", {"spec": {}})["status"]["token"]
    scene = ScatteredPods(api, "packed", nodes)
    bound = _fill_half(scene, random.Random(seed), nodes)
    used = [len({each["spec"]["nodeName"] for each in scene.pods()})]
    plan = stage.folder / "plan.yaml"
    moves = []
    faults = list[str]()
    for _ in range(2):  # the second run must not move pods to the emptied nodes
        api.wait_for(scene.budget_path, lambda it: it["status"]["disruptionsAllowed"] == 1)
        for command in commands:
            words = [it.replace("/plan/plan.yaml", str(plan)) for it in command if not it.startswith("--config")]
            if code := berth([*words, *stage.flags, f"--token={token}"]):
                faults.append(f"{' '.join(words)}: exit code {code}")
        moves += yaml.safe_load(plan.read_bytes())["moves"]
        used.append(len({each["spec"].get("nodeName") for each in scene.pods()}))
    names = [each["metadata"]["name"] for each in scene.pods()]
    versions = history.written(stage.etcd_url, "pods", since)
    gone = {each["uid"] for each in moves} - {each["metadata"]["uid"] for each in scene.pods()}
    faults += faults_of(scene, names, gone, versions)
    faults += _allowed_changes(ApiClient(stage.server, token), "packed-0")
    if not used[2] <= used[1] <= bound + _SPARE_NODES:
        faults.append("too many nodes are in use")
    print(*faults, f"packing: {scene.size} pods, {len(gone)} moves, lower bound {bound};", sep="\n", end=" ")
    print(f"nodes in use: {used[0]} before, {used[1]} after one run, {used[2]} after two")
    return int(bool(faults))


def _grant_documented_rights(api: ApiClient, user: str) -> None:
    role = api.create(yaml.safe_load(_ROLE.read_text("utf-8")))
    name = {"name": role["metadata"]["name"]}
    binding = {"roleRef": {"kind": "ClusterRole", **name}, "subjects": [{"kind": "User", "name": user}]}
    api.create({"apiVersion": role["apiVersion"], "kind": "ClusterRoleBinding", "metadata": name, **binding})


def main(words: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m hack.suites.moves", description=__doc__)
    parser.add_argument("--runs", type=int, default=100)
    parser.add_argument("--at-once", type=int, default=5, help="runs that share the cluster")
    parser.add_argument("--slow-s", type=float, default=1.0, help="the time that a pod needs to start, and to end")
    parser.add_argument("--seed", type=int, default=1, help="of the first run")
    parser.add_argument("--pack", type=int, metavar="NODES", help="pack a cluster of this size instead")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, help="minor version of the control plane")
    options = parser.parse_args(words)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="berth-moves-")))
        cluster = stack.enter_context(cluster_named("real", folder, options.kubernetes))
        assert isinstance(cluster, RealCluster)
        plane = cluster.plane
        scene = Scene(cluster, folder)
        stack.callback(scene.close)
        install_crd(scene.api)
        _grant_documented_rights(scene.api, "berth")
        scheduler = scene.start_scheduler(config={**ALONE, "profiles": [COSCHEDULING_PROFILE]})
        plane.start_controller_manager(_CONTROLLERS, "--kube-api-qps=500", "--kube-api-burst=500")
        stack.enter_context(HollowNodes(plane, pace=Pace(start_s=options.slow_s, stop_s=options.slow_s)))
        flags = (
            f"--kubeconfig={plane.kubeconfig_for('berth')}",
            f"--config={folder / scheduler.wait_synced().name}.yaml",
        )
        stage = _Stage(plane.server, plane.token_of("admin"), plane.etcd_url, folder, flags)
        if options.pack:
            return _pack(stage, options.seed, options.pack)
        run = partial(_run, stage)
        pool = stack.enter_context(ProcessPoolExecutor(options.at_once, multiprocessing.get_context("spawn")))
        total = sum(pool.map(run, range(options.seed, options.seed + options.runs)), Counter[str]())
    print(f"moves: {total['good']} of {options.runs} runs placed their pods within the budget;", end=" ")
    print(f"{total['moves']} moves, {total['waits']} waits for a budget")
    return 0 if total["good"] == options.runs else 1


if __name__ == "__main__":
    sys.exit(main())
