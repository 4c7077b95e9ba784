"""Summarizes a simulation for the web page, as sentences, tables and the series of a chart."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from berth.simulated.worlds.snapshot import without_data
from berth.tools.explain.formatting import counted, listed
from berth.tools.reports.over_time_text import as_compared, over_time_rows, result_sentence, size_rows, time_text
from berth.tools.reports.simulation_text import opening_lines
from berth.tools.reports.team_changes import teams_of, verdict
from berth.tools.reports.teams_text import devices_of, main_device, team_rows, team_titles
from berth.tools.simulate.results import RunResult, Simulation
from berth.tools.ui.documents import DeviceHistory, ResultTable, SimulationSummary


def summarize(simulation: Simulation) -> SimulationSummary:
    runs = as_compared(simulation).runs
    warnings = without_data(simulation.notes)
    return SimulationSummary(
        sentences=[*warnings, *_sentences(runs, simulation.not_played)],
        tables=list(_tables(runs)),
        notes=[each for each in simulation.notes if each not in warnings],
    )


def device_history(run: RunResult, device: str) -> DeviceHistory | None:
    """Return each team's use of *device* over time, or None if the run has no such history."""
    if not (device and run.over_time and run.elapsed_s):
        return None
    steps = {team.team: use.steps for team in run.over_time.teams if (use := devices_of(team, device))}
    capacity = max((sample.capacity.get(device, 0) for sample in run.over_time.samples), default=0)
    return DeviceHistory(device, capacity, run.elapsed_s, steps)


def _sentences(runs: Sequence[RunResult], not_simulated: Sequence[str]) -> Iterator[str]:
    if len(teams_of(runs)) > 1:
        for index in range(1, len(runs)):
            yield " ".join(verdict(runs, index, main_device(runs)))
    for run in runs:
        if run.drained:  # the page lists the causes elsewhere
            lines = (each for each in opening_lines(run, not_simulated) if not each.startswith(" "))
            yield " ".join([*[f"With {run.config}:"] * (len(runs) > 1), *lines])
        if run.over_time:
            yield result_sentence(run, main_device(runs))
        elif not run.drained:
            placed = counted(len(run.bound), "pod")
            condition = f"With {run.config}, " if len(runs) > 1 else ""
            yield f"{condition}Berth places {placed}, and leaves {_waiting(run) or 'none'} waiting."


def _waiting(run: RunResult) -> int:
    return sum(len(each.pods) for each in run.waiting)


def _drain(run: RunResult) -> str:
    if not run.drained:
        return ""
    evicted = counted(sum(each.evicted for each in run.drained), "pod")
    text = f"{evicted} evicted from {listed(each.node for each in run.drained)}"
    protected = listed(pod for each in run.drained for pod in each.kept)
    return f"{text}; disruption budgets protect {protected}" if protected else text


def _other_seeds(run: RunResult) -> str:
    if not run.repeats:
        return ""
    runs = run.repeats.runs
    waits = listed(f"{name} waits in {len(seeds)} of {runs}" for name, seeds in run.repeats.waits.items())
    return waits or f"no pod waits in any of {runs}"


def _more_pods(run: RunResult) -> str:
    if not run.filling:
        return ""
    return str(run.filling.fit) if run.filling.is_full else f"at least {run.filling.fit}"


# A row appears if some run has a value for it.
_OUTCOMES: Final[Mapping[str, Callable[[RunResult], int | str]]] = {
    "pods placed": lambda run: len(run.bound),
    "pods that wait at the end": _waiting,
    "pods preempted": lambda run: len(run.preempted),
    "pods dropped": lambda run: len(run.dropped),
    "workloads that cannot create pods": lambda run: len(run.not_created),
    "Jobs that failed permanently": lambda run: listed(each.job for each in run.failed),
    "gangs below their minimum size": lambda run: listed(each.workload for each in run.half_started),
    "drain": _drain,
    "all runs": _other_seeds,
    "more pods that fit": _more_pods,
    "last pod placed after": lambda run: time_text(run.bound[-1].at_s) if run.bound and run.bound[-1].at_s >= 1 else "",
}


def _tables(runs: Sequence[RunResult]) -> Iterator[ResultTable]:
    head = ["", *(run.config for run in runs)] if len(runs) > 1 else []
    if teams_of(runs):
        yield _teams(runs)
    values = {title: list(map(value_of, runs)) for title, value_of in _OUTCOMES.items()}
    rows = [[title, *(str(each or "none") for each in cells)] for title, cells in values.items() if any(cells)]
    if rows:
        yield ResultTable("Outcome", head, rows)
    if runs[0].over_time:
        over_time = list(over_time_rows(runs))
        by_size = list(size_rows(runs))
        yield ResultTable("Over time", head, [row for row in over_time if row not in by_size])
        if by_size:
            yield ResultTable("Waits by the size of the job", head, by_size, is_folded=True)


def _teams(runs: Sequence[RunResult]) -> ResultTable:
    device = main_device(runs)
    is_comparison = len(runs) > 1
    head = ["team", *["configuration"] * is_comparison, *map(" ".join, team_titles(device))]
    rows = [
        [name, *[run.config] * is_comparison, *cells]
        for name, results in teams_of(runs).items()
        for run, cells in zip(runs, team_rows(results, device), strict=True)
    ]
    return ResultTable("Teams", head, rows)
