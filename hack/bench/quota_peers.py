"""Compares teams' quotas in Berth, scheduler-plugins and Kueue, with the same jobs on one real API server.

    python -m hack.bench quota_peers
    python -m hack.bench quota_peers --case owner_returns --scheduler berth --scheduler kueue

Berth and scheduler-plugins get the same ElasticQuotas, PodGroups and profile. Berth holds room after 3 s, since the
jobs are short. Kueue gets one cohort that reclaims from any borrower, and kube-scheduler binds what it admits. The
peers are built on first use. A whole run takes about 15 minutes, and needs an idle machine.

Waits are those of a case's watched jobs, from the creation of their pods to their first start. Victims have a grace
period of 1 s. `off ideal` is the part of the cluster that teams lack of their fair division, on average. `inf` means
that a job never started or ended. The CPU time of `kueue` includes kube-scheduler's.
"""

from __future__ import annotations

import argparse
import asyncio
import math
import random
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import yaml
from e2e.controlplane import build
from e2e.coscheduling import build as coscheduling
from e2e.gobuild import AssetsError
from e2e.kueue.manager import running_kueue
from hack.bench.drain import MeasurementError, Target, open_session, running
from hack.bench.quota_cases import CASES, Case, Job
from hack.bench.quota_play import Play, Run
from hack.bench.run import UPSTREAM, built_assets, scheduler_configuration
from testkit.live import kueue
from testkit.live.pod_groups import CustomGroups, install_crd
from testkit.live.quotas import QUOTA_API_VERSION, a_gpu_node, a_quota, in_namespace
from testkit.servers.client import NODES, ApiClient, object_path
from testkit.servers.controlplane import ControlPlane, ControlPlaneError
from testkit.servers.scheduler import COMMAND
from testkit.servers.usage import usage_of

from berth.api.json_objects import JsonObject

Figures = dict[str, float]

BERTH: Final = "berth"
KUEUE: Final = "kueue"
SCHEDULERS: Final = (BERTH, "scheduler-plugins", KUEUE)  # Kueue comes last, because its webhooks stay

_QUOTA_CRD: Final = Path(__file__).parents[2] / "deploy" / "elasticquotas-crd.yaml"
_ONLY_OWN: Final = {"disabled": [{"name": "*"}]}
_PROFILE: Final = {
    "plugins": {
        "multiPoint": {"enabled": [{"name": "CapacityScheduling"}, {"name": "Coscheduling"}]},
        "queueSort": {"enabled": [{"name": "Coscheduling"}], **_ONLY_OWN},
        "postFilter": {"enabled": [{"name": "CapacityScheduling"}, {"name": "Coscheduling"}], **_ONLY_OWN},
    }
}
_HELD_ROOM: Final = {"forGangsAfter": "3s", "forPodsAfter": "3s"}
_REMOVAL_S: Final = 600.0  # one request deletes 1000 pods, and Kueue's webhooks see each
_NOISE: Final = 0.1  # a smaller part of a figure, or less than this many of its units, is no difference


class Contender:
    """One of the `SCHEDULERS`, with the process ids of the *helpers* whose CPU time counts too."""

    def __init__(self, plane: ControlPlane, name: str, helpers: Sequence[int]) -> None:
        self.created: list[JsonObject] = []
        self._plane = plane
        self._name = name
        self._helpers = helpers
        self._api = plane.client()

    async def measure(self, title: str, case: Case) -> Figures:
        """Start the scheduler, and play a case. Its objects stay, and `created` has them."""
        prefix = f"{self._name}-{title}".replace("_", "-")
        namespaces = {team: f"{prefix}-{team}" for team in case.guarantees}
        first = Case(
            guarantees=case.guarantees, jobs=[Job(team=max(case.guarantees), at_s=0, run_s=0, is_watched=True)]
        )
        target = Target.of(self._plane)
        async with open_session(target) as session:
            play = Play(session, case, namespaces, self._dressed)
            self.created = [self._api.create(each) for each in self._objects(case, namespaces, play.runs)]
            async with running(self._command(), target, self._plane.folder / "scheduler.log") as process:
                warm_up = Play(session, first, namespaces, self._dressed)
                warm_up.runs[0].name = "first"
                if math.isinf((await warm_up.play())["makespan s"]):
                    raise MeasurementError("a first pod was not bound")
                before_s = self._cpu_s(process.pid)
                figures = await play.play()
                cpu_s = self._cpu_s(process.pid) - before_s
        return figures | {"CPU ms/pod": 1000 * cpu_s / sum(job.pods for job in case.jobs)}

    def _cpu_s(self, pid: int) -> float:
        return sum(usage_of(each).cpu_s for each in (pid, *self._helpers))

    def _command(self) -> list[str]:
        if self._name == BERTH:
            program = COMMAND
            config = scheduler_configuration(self._plane, profiles=[_PROFILE], heldRoom=_HELD_ROOM)
        elif self._name == KUEUE:
            program = self._plane.assets / UPSTREAM
            config = scheduler_configuration(self._plane)
        else:
            program = coscheduling.ensure()
            config = scheduler_configuration(self._plane, profiles=[_PROFILE])
        return [str(program), "--secure-port=0", f"--config={config}"]

    def _objects(self, case: Case, namespaces: Mapping[str, str], runs: Sequence[Run]) -> Iterator[JsonObject]:
        yield from (a_gpu_node(f"n{number}", gpus) for number, gpus in enumerate(case.nodes))
        for team, name in namespaces.items():
            yield {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
            if self._name == KUEUE:
                cohort = {"cohortName": min(namespaces.values()), "preemption": {"reclaimWithinCohort": "Any"}}
                yield kueue.a_cluster_queue(name, case.guarantees[team], **cohort)
                yield kueue.a_local_queue("main", name, name)
            else:
                yield a_quota(name, case.guarantees[team])
        for run in (each for each in runs if each.job.pods > 1 and self._name != KUEUE):
            yield in_namespace(run.namespace, CustomGroups().group(run.name, run.job.pods))

    def _dressed(self, pod: JsonObject, run: Run) -> JsonObject:
        group = run.name if run.job.pods > 1 else ""
        if self._name == KUEUE:
            return kueue.in_queue(pod, "main", group, run.job.pods)
        return CustomGroups().join(pod, group) if group else pod


def _remove(api: ApiClient, objects: Sequence[JsonObject]) -> None:
    """Remove the objects of a case and its pods. Only its namespaces stay, since no controller would end them."""
    has_kueue = any(each["kind"] == "LocalQueue" for each in objects)
    for each in reversed(objects):
        name = each["metadata"]["name"]
        if each["kind"] == "Namespace":
            workloads = [f"/apis/{kueue.API_VERSION}/namespaces/{name}/workloads"] * has_kueue
            api.wipe([f"/api/v1/namespaces/{name}/pods", *workloads])
        elif each["kind"] != "Node":
            api.delete(object_path(each))
    api.wipe([NODES])


def measure(options: argparse.Namespace) -> dict[str, dict[str, Figures]]:
    """Return the figures by case and scheduler. Raises `AssetsError`, `ControlPlaneError` or `MeasurementError`."""
    figures: dict[str, dict[str, Figures]] = {title: {} for title in options.case or CASES}
    with ControlPlane(built_assets(options.kubernetes), benchmark=True) as plane, ExitStack() as stack:
        api = plane.client()
        api.timeout_s = _REMOVAL_S
        left: list[JsonObject] = []
        api.create(yaml.safe_load(_QUOTA_CRD.read_text(encoding="utf-8")))
        install_crd(api)
        api.wait_for(f"/apis/{QUOTA_API_VERSION}/elasticquotas", lambda _: True)
        for name in (each for each in SCHEDULERS if each in (options.scheduler or SCHEDULERS)):
            helpers = [stack.enter_context(running_kueue(plane)).pid] if name == KUEUE else []
            for title, row in figures.items():
                case = CASES[title](random.Random(options.seed))
                _remove(api, left)
                contender = Contender(plane, name, helpers)
                row[name] = asyncio.run(contender.measure(title, case))
                left = contender.created
                print(f"{title}, {name}:", *(f"{each:.2f}" for each in row[name].values()), file=sys.stderr, flush=True)
    return figures


def report(figures: Mapping[str, Mapping[str, Figures]]) -> str:
    """A row for each case and scheduler, and then each figure in which a peer beats Berth."""
    lines = []
    for title, row in figures.items():
        lines += ["", f"{title:20}" + "".join(f"{column:>15}" for column in next(iter(row.values())))]
        lines += [f"  {name:18}" + "".join(f"{it:15.2f}" for it in each.values()) for name, each in row.items()]
    worse = [f"  {title}: {each}" for title, row in figures.items() for each in _where_worse(row)]
    return "\n".join([*lines[1:], *(["", "Berth is worse in:", *worse] if worse else [])])


def _where_worse(row: Mapping[str, Figures]) -> Iterator[str]:
    """A peer that has not ended all jobs is left out. Otherwise an idle peer would have the fewest evictions."""
    peers = {name: each for name, each in row.items() if name != BERTH and math.isfinite(each["makespan s"])}
    for column, own in row.get(BERTH, {}).items():
        for name, each in peers.items():
            excess = each[column] - own if column == "use %" else own - each[column]
            if excess > _NOISE * max(1, each[column]):
                yield f"{column}, {own:.2f} against {each[column]:.2f} of {name}"


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m hack.bench quota_peers", description="Teams' quotas, side by side."
    )
    parser.add_argument("--scheduler", action="append", choices=SCHEDULERS, help="all if absent")
    parser.add_argument("--case", action="append", choices=list(CASES), help="all if absent")
    parser.add_argument("--seed", type=int, default=1, help="of the traces")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, choices=build.minors(), help="the servers' minor")
    try:
        print(report(measure(parser.parse_args())))
    except (AssetsError, ControlPlaneError, MeasurementError) as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
