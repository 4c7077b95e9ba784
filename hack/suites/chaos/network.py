"""Plays faults on real servers, for several schedulers at once, judges Berth, and prints one table.

A scheduler that exits has lost its lease, and starts again. The goals are durations, so CI plays none of this.
"""

import os
import threading
import traceback
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from hack.suites.chaos.isolation_scenes import ISOLATION_SCENES
from hack.suites.chaos.network_plays import IdleCost, Outcome
from hack.suites.chaos.network_scenes import SCENES, Goal, NetworkScene, Result, Row
from hack.suites.chaos.network_site import KUBE_SCHEDULER, running_site
from hack.suites.chaos.stage import Figures
from hack.suites.chaos.wait_ledger import Isolation

LONGEST_WAIT_S = 10.0
IN_FLIGHT_WAIT_S = 45.0  # the server may still store such a binding until its request times out
IDLE_REQUESTS_PER_MINUTE = 36
ISOLATED_WAIT_S = 1.0
START_WAIT_S = 15.0
JUDGED = "berth"
_STARTING = threading.Lock()  # a start takes a whole core, and several would delay the scenes that are playing

Results = Mapping[str, Result]
"""By scheduler."""


class Table(NamedTuple):
    heading: str
    scenes: Mapping[str, NetworkScene]


TABLES = {
    "network": Table("Longest wait; wrong bindings, full lists, lost leases", SCENES),
    "isolation": Table("Longest wait of an unconcerned pod; recovery; wrong bindings, lost leases", ISOLATION_SCENES),
}


def play_table(
    table: Table, logs: Mapping[str, Path], assets: Path, judged: Path, beside: Sequence[Path], at_once: int
) -> dict[str, Figures]:
    """Print the rows of each suite in *logs*, which names its folder. Return the figures of the release *judged*."""
    commands = {
        KUBE_SCHEDULER: [str(assets / KUBE_SCHEDULER)],
        **{f"berth-{release.name}": _command_of(release) for release in beside},
        JUDGED: _command_of(judged),
    }
    _print_row(table.heading, *commands)
    _print_row("---", *["--:"] * len(commands))
    suites = list(logs)
    if "no_dns" in suites and os.geteuid() != 0:
        suites.remove("no_dns")
        _print_row(SCENES["no_dns"].rows[0].title, "left out, because it needs root")
    figures = {}
    for is_large, workers in ((False, at_once), (True, 1)):
        chosen = [suite for suite in suites if table.scenes[suite].is_large == is_large]
        with ThreadPoolExecutor(workers) as pool:
            played = {suite: pool.submit(_play, table.scenes[suite], assets, logs[suite], commands) for suite in chosen}
            for suite, rows in played.items():
                if error := rows.exception():  # the other scenes take minutes, so their figures must not be lost
                    figures[suite] = Figures(0, 0, 0, 0.0, ["".join(traceback.format_exception(error))])
                    continue
                for row, results in rows.result():
                    _print_row(row.title, *(_cell(name, results, row.goal) for name in commands))
                figures[suite] = _figures(rows.result())
    return figures


def missed_goals(name: str, results: Results, goal: Goal) -> Iterator[str]:
    """Describe each goal that the scheduler *name* has missed."""
    result = results[name]
    if isinstance(result, Isolation):
        baseline = results[KUBE_SCHEDULER]
        assert isinstance(baseline, Isolation)
        yield from result.missed_goals(
            wait_goal_s=START_WAIT_S if goal is Goal.ISOLATED_AT_START else ISOLATED_WAIT_S,
            excused_bindings=len(baseline.wrong_bindings) if goal is Goal.AS_KUBE_SCHEDULER else 0,
        )
        return
    if isinstance(result, IdleCost):
        if result.requests_per_minute > IDLE_REQUESTS_PER_MINUTE:
            yield f"{result.requests_per_minute:.1f} idle requests a minute (goal: {IDLE_REQUESTS_PER_MINUTE})"
        return
    limits = {
        "wrong_bindings": 0,
        "lost_leases": 0,
        "longest_wait_s": IN_FLIGHT_WAIT_S if goal is Goal.FULL_LIST else LONGEST_WAIT_S,
        "in_flight_wait_s": IN_FLIGHT_WAIT_S,
    }
    for figure, usual_limit in limits.items():
        excused = getattr(results[KUBE_SCHEDULER], figure) if goal is Goal.AS_KUBE_SCHEDULER else 0
        limit = max(usual_limit, excused)
        if getattr(result, figure) > limit:
            yield f"{figure} is {getattr(result, figure):.3g} (goal: at most {limit:.3g})"
    if goal is Goal.FULL_LIST and not result.full_lists:
        yield "the fault caused no full list"


def _command_of(release: Path) -> list[str]:
    return [str(release.resolve() / ".venv" / "bin" / "berth")]


def _play(
    scene: NetworkScene, assets: Path, folder: Path, commands: Mapping[str, list[str]]
) -> list[tuple[Row, Results]]:
    players = {
        name: command
        for name, command in commands.items()
        if name == JUDGED or (scene.has_kube_scheduler if name == KUBE_SCHEDULER else not scene.is_large)
    }
    with ExitStack() as stack:
        with _STARTING:
            site = stack.enter_context(running_site(assets, folder, players, scene.setup))
        return [(row, row.play(site)) for row in scene.rows]


def _cell(name: str, results: Results, goal: Goal) -> str:
    if name not in results:
        return "-"
    fails = name != KUBE_SCHEDULER and any(missed_goals(name, results, goal))
    return f"**{results[name]}**" if fails else str(results[name])


def _figures(rows: Sequence[tuple[Row, Results]]) -> Figures:
    outcomes = [outcome for _, results in rows if not isinstance(outcome := results[JUDGED], IdleCost)]
    pods = sum(outcome.pods for outcome in outcomes)
    return Figures(
        pods=pods,
        bindings=pods,
        faults=len(outcomes),
        recovered_s=max(map(_recovered_s, outcomes), default=0.0),
        violations=[
            f"{row.title}: {miss}" for row, results in rows for miss in missed_goals(JUDGED, results, row.goal)
        ],
    )


def _recovered_s(outcome: Outcome | Isolation) -> float:
    return outcome.recovered_s if isinstance(outcome, Isolation) else outcome.longest_wait_s


def _print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)
