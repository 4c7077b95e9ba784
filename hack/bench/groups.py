"""Compares gang scheduling on a real API server, in both forms of a group.

    python -m hack.bench groups
    python -m hack.bench groups --scenario makespan --scheduler berth --scheduler kube-scheduler

`berth` and `kube-scheduler` get the built-in PodGroups. `berth-crd` and `scheduler-plugins` get the custom resource.
The last one is built on first use. All have default arguments and no limit on requests. Each measurement has a new
control plane. A whole run takes about 45 minutes, and needs an idle machine.

In the table, `inf` means that a scheduler did not finish, and `nan` that it has no such metric.
A rate of 0 means that at least one pod stayed pending.
"""

from __future__ import annotations

import argparse
import asyncio
import sys
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from e2e.controlplane import build
from e2e.coscheduling import build as coscheduling
from e2e.gobuild import AssetsError
from hack.bench.drain import MeasurementError, Target, open_session, running
from hack.bench.group_scenarios import SCENARIOS, Figures, GroupBench
from hack.bench.preemption import FLAGS
from hack.bench.run import UPSTREAM, built_assets, scheduler_configuration
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups, CustomGroups, install_crd
from testkit.servers.controlplane import ControlPlane, ControlPlaneError, free_ports
from testkit.servers.scheduler import COMMAND

from berth.process.runtime.asyncio_tasks import end

SCHEDULERS: Final = ("berth", UPSTREAM, "berth-crd", "scheduler-plugins")
_WITH_CRD: Final = SCHEDULERS[2:]


def measure(scheduler: str, scenario: Callable[[GroupBench], Awaitable[Figures]], minor: str) -> Figures:
    """Raises `AssetsError`, `ControlPlaneError` or `MeasurementError`."""
    assets = built_assets(minor)
    built_in = BuiltInGroups(minor)
    (port,) = free_ports(1)
    program = assets / UPSTREAM if scheduler == UPSTREAM else COMMAND
    if scheduler == "scheduler-plugins":
        program = coscheduling.ensure()

    async def play(plane: ControlPlane, flags: list[str]) -> Figures:
        command = [str(program), f"--secure-port={port}", *FLAGS.split(), *flags]
        target = Target.of(plane)
        async with open_session(target) as session, running(command, target, plane.folder / "scheduler.log"):
            bench = GroupBench(session, CustomGroups() if scheduler in _WITH_CRD else built_in, port)
            following = asyncio.create_task(bench.follow())
            try:
                await bench.catch_up("started")
                return await scenario(bench)
            finally:
                await end(following)

    with ControlPlane(assets, benchmark=True, apiserver_flags=built_in.apiserver_flags()) as plane:
        if scheduler in _WITH_CRD:
            install_crd(plane.client())
            flags = [f"--config={scheduler_configuration(plane, profiles=[COSCHEDULING_PROFILE])}"]
        else:
            flags = [f"--config={scheduler_configuration(plane)}", built_in.gates_flag()]
        return asyncio.run(play(plane, flags))


def report(figures: Mapping[str, Figures]) -> str:
    """A column for each scheduler."""
    lines = [f"{'':40}" + "".join(f"{name:>19}" for name in figures)]
    for title in next(iter(figures.values())):
        cells = "".join(f"{each[title]:19.2f}" for each in figures.values())
        lines.append(f"{title:40}{cells}")
    return "\n".join(lines)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m hack.bench groups", description="Gang scheduling, side by side.")
    parser.add_argument("--scheduler", action="append", choices=SCHEDULERS, help="all if absent")
    parser.add_argument("--scenario", action="append", choices=list(SCENARIOS), help="all if absent")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, choices=build.minors(), help="the servers' minor")
    options = parser.parse_args()
    figures: dict[str, Figures] = {name: {} for name in options.scheduler or SCHEDULERS}
    try:
        for scenario in options.scenario or SCENARIOS:
            for name, column in figures.items():
                found = measure(name, SCENARIOS[scenario], options.kubernetes)
                column.update(found)
                print(f"{scenario}, {name}:", *(f"{each:.2f}" for each in found.values()), file=sys.stderr, flush=True)
    except (AssetsError, ControlPlaneError, MeasurementError) as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    print(report(figures))
    return 0


if __name__ == "__main__":
    sys.exit(main())
