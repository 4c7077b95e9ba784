"""The work that a busy GPU cluster does with quotas and without: useful GPUs, destroyed work and waits.

python -m hack.bench quotas [--seeds 1 2 3] [--nodes 50] [--gangs 100] [--hours 40] [--models | --hierarchy]

Ten teams with equal guarantees submit gangs of 2 to 256 GPUs, which ask for all GPU time of the cluster. An evicted
gang starts again from zero, as one without checkpoints does. So its wait lasts until the start of its last run.
With --models, half of the nodes have H100 and half L4, every second gang names one, and none is larger than one model.
Guarantees for each model are then compared with plain ones. The configuration is that of the guide for GPUs.
With --hierarchy, the teams form three departments, each of which is guaranteed the sum of its teams' guarantees.
"""

import argparse
import json
import random
import statistics
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import cycle
from pathlib import Path
from typing import Final, NamedTuple

from testkit.live.manifests import a_node
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, quantities
from testkit.operators.stage import guide_config

from berth.api.json_objects import JsonObject

TEAMS: Final = 10
DEPARTMENTS: Final = 3
GPUS_PER_NODE: Final = 8
MEMBERS: Final = {2: 35, 4: 30, 8: 20, 16: 10, 32: 5}  # with their percentages
GPUS_PER_MEMBER: Final = (1, 2, 4, 8)
RUN_S: Final = (600, 34_000)
LARGE: Final = 32  # GPUs; the waits of larger gangs are printed
MODEL_LABEL: Final = "nvidia.com/gpu.product"
MODELS: Final = ("H100", "L4")
RACK_LABEL: Final = "example.com/rack"
NODES_PER_RACK: Final = 16
QUOTA_PLUGIN: Final = "CapacityScheduling"


class Gang(NamedTuple):
    team: str
    arrival_s: int
    run_s: int
    members: int
    gpus: int  # of each member
    model: str = ""


class Outcome(NamedTuple):
    useful: float  # the part of all GPU time, while gangs arrive
    destroyed_h: float
    large_wait_h: float


def drawn_gangs(seed: int, nodes: int, count: int) -> dict[str, Gang]:
    """Return gangs that fill the cluster at the start and are partly done, and then *count* that arrive at random."""
    draw = random.Random(seed)

    def a_gang(arrival_s: float) -> Gang:
        members = draw.choices(list(MEMBERS), list(MEMBERS.values()))[0]
        team = f"team-{draw.randrange(TEAMS)}"
        return Gang(team, int(arrival_s), draw.randrange(*RUN_S), members, draw.choice(GPUS_PER_MEMBER))

    gangs: list[Gang] = []
    total = nodes * GPUS_PER_NODE
    while sum(each.members * each.gpus for each in gangs) < total:
        gang = a_gang(0)
        gangs.append(gang._replace(run_s=1 + int(gang.run_s * draw.random())))
    mean_gpus = statistics.fmean(MEMBERS, MEMBERS.values()) * statistics.mean(GPUS_PER_MEMBER)
    now_s = 1.0
    for _ in range(count):
        now_s += draw.expovariate(total / (mean_gpus * statistics.mean(RUN_S)))
        gangs.append(a_gang(now_s))
    return {f"job-{number}": each for number, each in enumerate(gangs)}


def naming_models(gangs: dict[str, Gang], seed: int, nodes: int) -> dict[str, Gang]:
    draw = random.Random(seed)
    most = nodes * GPUS_PER_NODE // len(MODELS)
    return {
        name: gang._replace(members=min(gang.members, most // gang.gpus), model=draw.choice(MODELS) * (number % 2))
        for number, (name, gang) in enumerate(gangs.items())
    }


def configuration(*, has_quotas: bool, has_models: bool) -> JsonObject:
    config = guide_config()
    (profile,) = config["profiles"]
    for plugins in (profile["plugins"]["multiPoint"]["enabled"], profile["pluginConfig"]):
        plugins[:] = [plugin for plugin in plugins if has_quotas or plugin["name"] != QUOTA_PLUGIN]
    for plugin in profile["pluginConfig"]:
        if has_models and plugin["name"] == QUOTA_PLUGIN:
            plugin["args"]["modelLabel"] = MODEL_LABEL
    return config


def queues(guarantee: dict[str, int], limit: int, *, has_departments: bool) -> Iterator[JsonObject]:
    """Yield the Queues of the teams, each with this *guarantee*, and those of their departments."""
    parents = [f"department-{number % DEPARTMENTS}" for number in range(TEAMS)]
    if has_departments:
        for parent, teams in Counter(parents).items():
            deserved = {name: teams * amount for name, amount in guarantee.items()}
            yield VolcanoGroups().queue(parent, deserved=quantities(deserved))
    for number, parent in enumerate(parents):
        spec = {"deserved": quantities(guarantee), "capability": quantities(limit)}
        yield VolcanoGroups().queue(f"team-{number}", **spec, **({"parent": parent} if has_departments else {}))


def played(
    gangs: dict[str, Gang],
    nodes: int,
    until_s: int,
    *,
    has_quotas: bool,
    by_model: bool = False,
    has_departments: bool = False,
) -> JsonObject:
    """Return the run of `berth simulate`."""
    total = nodes * GPUS_PER_NODE
    objects = [a_node(f"n{number}", cpu="96", memory="1Ti") for number in range(nodes)]
    has_models = any(gang.model for gang in gangs.values())
    for number, (node, model) in enumerate(zip(objects, cycle(MODELS))):
        node["metadata"]["labels"] |= {MODEL_LABEL: model, RACK_LABEL: f"r{number // NODES_PER_RACK}"}
        node["status"]["allocatable"][GPU] = str(GPUS_PER_NODE)
    names = [f"{GPU}.model.{model}" for model in MODELS] if by_model else [GPU]
    guarantee = dict.fromkeys(names, total // TEAMS // len(names))
    if has_quotas:
        objects += queues(guarantee, total, has_departments=has_departments)
    rows = (
        f"{name},{it.team},{it.arrival_s}s,{it.run_s}s,{it.members},{8 * it.gpus},64Gi,{it.gpus},{it.model}\n"
        for name, it in gangs.items()
    )
    files = {
        "cluster.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}),
        "jobs.csv": "name,team,arrival,run time,members,cpu,memory,gpu,gpu model\n" + "".join(rows),
        "config.json": json.dumps(configuration(has_quotas=has_quotas, has_models=has_models)),
    }
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).write_text(text, encoding="utf-8")
        words = f"simulate cluster.json jobs.csv --config config.json --until {until_s}s -o json".split()
        done = subprocess.run([sys.executable, "-m", "berth", *words], cwd=folder, stdout=subprocess.PIPE, check=True)
    run: JsonObject = json.loads(done.stdout)["runs"][0]
    return run


def outcome(gangs: dict[str, Gang], nodes: int, run: JsonObject) -> Outcome:
    end_s = run["elapsedS"]
    starts_s: dict[str, float] = {}
    steps = ((it["atS"], kind, it["pod"]) for kind in ("bound", "preempted") for it in run[kind])
    for at_s, what, pod in sorted(steps):
        name = pod.partition("/")[2].rpartition("-")[0]
        starts_s[name] = at_s if what == "bound" else end_s
    arrived = [(it, starts_s.get(name, end_s)) for name, it in gangs.items() if it.arrival_s <= end_s]
    busy_s = arrived[-1][0].arrival_s
    useful_s = sum(it.members * it.gpus * min(it.run_s, max(0, busy_s - start_s)) for it, start_s in arrived)
    waits_s = [start_s - it.arrival_s for it, start_s in arrived if it.members * it.gpus > LARGE]
    (gpus,) = (each for each in run["overTime"]["resources"] if each["resource"] == GPU)
    useful = useful_s / (busy_s * nodes * GPUS_PER_NODE)
    return Outcome(useful, gpus["destroyedHours"], statistics.fmean(waits_s or [0]) / 3600)


def lines(options: argparse.Namespace) -> Iterator[str]:
    yield f"{'':16}{'useful GPUs':>12}{'GPU hours destroyed':>22}{f'mean wait above {LARGE} GPUs':>26}"
    with_models = ("by model", True, True), ("plain quotas", True, False)
    plain = ("with quotas", True, False), ("without quotas", False, False)
    for title, has_quotas, by_model in with_models if options.models else plain:
        outcomes = []
        for seed in options.seeds:
            gangs = drawn_gangs(seed, options.nodes, options.gangs)
            gangs = naming_models(gangs, seed, options.nodes) if options.models else gangs
            run = played(
                gangs,
                options.nodes,
                options.hours * 3600,
                has_quotas=has_quotas,
                by_model=by_model,
                has_departments=options.hierarchy,
            )
            outcomes.append(outcome(gangs, options.nodes, run))
        mean = Outcome(*map(statistics.fmean, zip(*outcomes, strict=True)))
        yield f"{title:16}{mean.useful:>12.1%}{mean.destroyed_h:>22.0f}{mean.large_wait_h:>24.1f} h"


def main(words: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3, 4, 4711], help="the figures are their means")
    parser.add_argument("--nodes", type=int, default=50, help=f"each has {GPUS_PER_NODE} GPUs")
    parser.add_argument("--gangs", type=int, default=100, help="that arrive one after the other")
    parser.add_argument("--hours", type=int, default=40, help="that are played")
    parser.add_argument("--models", action="store_true", help="compare quotas by GPU model with plain ones")
    parser.add_argument("--hierarchy", action="store_true", help="group the teams into departments")
    for line in lines(parser.parse_args(words)):
        print(line, flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
