"""Formats the result of `berth simulate` for a terminal."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from berth.api.owner_groups import NAME_PREFIX
from berth.simulated.worlds.snapshot import without_data
from berth.tools.explain.formatting import (
    amount_text,
    counted,
    domain_noun,
    listed,
    natural,
    resource_text,
    sentence,
)
from berth.tools.reports.drain_text import drain_sentences, split_at_drain
from berth.tools.reports.over_time_text import as_compared, over_time_rows, result_sentence, summary_rows, time_text
from berth.tools.reports.queues_text import queue_table
from berth.tools.reports.resources_text import cell_text, free_table, free_text, in_demand, resource_facts, totals_of
from berth.tools.reports.team_changes import teams_of, verdict
from berth.tools.reports.teams_text import main_device, short_team_table, team_rows, team_titles
from berth.tools.reports.terminal import safe, table
from berth.tools.simulate.first_difference import LATER_S
from berth.tools.simulate.results import (
    Filling,
    GangRacks,
    NodeChoice,
    Repeats,
    RoomForPods,
    RunResult,
    Simulation,
    WaitingPods,
)

_MAX_ROWS: Final = 6  # of a table without -o wide, so that the answer fits on a screen
_MAX_QUEUES: Final = 20  # likewise; a tree needs more rows to make sense
_DELAY: Final = "  A job's delay is its waiting time, plus the work that evictions made it repeat."
_WAIT_AND_DELAY: Final = (
    "A job's wait is the time that it is pending. Its delay adds the work that it lost to evictions."
)
_Fit = Callable[[Sequence[Sequence[str]]], Iterable[Sequence[str]]]  # fits rows with a cell for each run to a screen


def simulation_text(
    simulation: Simulation, *, next_step: str = "", wide: bool = False, with_shapes: bool = False, fit: _Fit = list
) -> str:
    """Format the result of `berth simulate` for a terminal: the outcome, the *next_step*, and then the figures.

    *wide* adds the free resources, all statistics, and all nodes and causes. *with_shapes* adds, for each distinct kind
    of pod, how many more would fit. *fit* may wrap the cells of the tables that have a column per scheduler
    configuration, to fit the screen.
    """
    simulation = as_compared(simulation)
    if len(simulation.runs) > 1:
        head = _comparison_head(simulation.runs)
        body = [_indented(fit([*_comparison(simulation, wide)]))]
    else:
        (run,) = simulation.runs
        head = opening_lines(run, simulation.not_played, wide=wide)
        body = [*_single_run_sections(run, next_step, wide)]
    first_notes = without_data(simulation.notes)
    last_notes = [f"Note: {each}" for each in simulation.notes if each not in first_notes]
    sections = [
        [*first_notes, *head],
        *body,
        *_figure_sections(simulation, fit, wide=wide, with_shapes=with_shapes),
        [*_footer(simulation, wide), *last_notes],
    ]
    return "\n\n".join("\n".join(map(safe, lines)) for lines in sections if lines)


def opening_lines(run: RunResult, not_simulated: Sequence[str], *, wide: bool = False) -> list[str]:
    """Return the lines that sum up a run. Those on the causes of waiting pods are indented."""
    return [*drain_sentences(run), *_unfinished(run), *_outcome(run, not_simulated, wide)]


def _comparison_head(runs: Sequence[RunResult]) -> list[str]:
    """Return the sentences that sum up how the scheduler configurations differ."""
    device = main_device(runs)
    head = []
    if _shows_teams(runs):
        head += [line for index in range(1, len(runs)) for line in verdict(runs, index, device)]
    head += [f"With {run.config}: {line}" for run in runs for line in _unfinished(run)]
    head += [result_sentence(run, device) for run in runs if run.over_time]
    if any(map(_has_waited, runs)):
        head.append(_WAIT_AND_DELAY)
    return [*head, _waiting_in_each(runs)]


def _has_waited(run: RunResult) -> bool:
    """Return whether a job's wait is long enough to show in whole seconds."""
    return bool(run.over_time and round(run.over_time.total_waits.longest_wait_s or 0))


def _single_run_sections(run: RunResult, next_step: str, wide: bool) -> Iterator[list[str]]:
    yield table(_events(run))
    if next_step:
        yield [next_step]
    if wide:
        yield free_table(run)
        yield table(_details(run))


def _figure_sections(simulation: Simulation, fit: _Fit, *, wide: bool, with_shapes: bool) -> Iterator[list[str]]:
    """Yield the tables that follow the outcome, for a single run and for a comparison alike."""
    runs = simulation.runs
    if runs[0].over_time:
        yield _over_time(runs, wide, fit)
        yield from _teams(runs, wide)
    for run in runs:
        yield _queues(run, runs, wide)
    for run in runs:
        if run.gangs:
            yield [f"Gangs{_with_config(run, runs)}:", *_gangs(run.gangs, wide)]
    if wide or with_shapes:
        yield from _run_details(simulation, wide=wide, with_shapes=with_shapes)
    if wide and simulation.not_played:
        yield ["Not simulated:", *_indented([each] for each in simulation.not_played)]


def _footer(simulation: Simulation, wide: bool) -> Iterator[str]:
    run, *others = simulation.runs
    config = "the default configuration" if run.config == "default" else run.config
    rules = f"the scheduling rules of Kubernetes {simulation.kubernetes}"
    ties = f" Ties between nodes were broken at random, with --seed {simulation.seed}." if wide else ""
    yield f"Simulated with {rules if others else f'{config} and {rules}'}.{ties}"
    outputs = [] if wide else ["-o wide shows more details."]
    if run.over_time:
        outputs.append("-o report > report.html writes a page with charts.")
    if outputs:
        yield " ".join(outputs)


def _over_time(runs: Sequence[RunResult], wide: bool, fit: _Fit) -> list[str]:
    titles = ("Over time", *(run.config for run in runs)) if len(runs) > 1 else ("Over time",)
    rows = over_time_rows(runs) if wide else summary_rows(runs, with_waits=not _shows_teams(runs))
    return table(fit([titles, *((f"  {title}", *cells) for title, *cells in rows)]))


def _with_config(run: RunResult, runs: Sequence[RunResult]) -> str:
    return f" with {run.config}" if len(runs) > 1 else ""


def _waiting_in_each(runs: Sequence[RunResult]) -> str:
    if not any(run.waiting for run in runs):
        return "No pod waits at the end with any of these configurations."
    counts = listed(f"{sum(len(alike.pods) for alike in run.waiting)} with {run.config}" for run in runs)
    return f"Pods that wait at the end: {counts}."


def _run_details(simulation: Simulation, *, wide: bool, with_shapes: bool) -> Iterator[list[str]]:
    for run in simulation.runs:
        if len(simulation.runs) > 1:
            yield [f"With {run.config}:", *_outcome(run, simulation.not_played, wide)]
        if with_shapes:
            yield _shapes(run)
        if wide:
            yield _nodes(run)


def _short(name: str) -> str:
    return name.removeprefix("default/")


def _indented(rows: Iterable[Sequence[str]], right: Sequence[int] = ()) -> list[str]:
    return [f"  {line}" for line in table(rows, right)]


def _names(waiting: Sequence[WaitingPods]) -> str:
    counts = Counter(_short(each.workload) for each in waiting for _ in each.pods)
    if all(each.pods == [each.workload] for each in waiting):  # pods without a controller
        return listed(counts)
    return listed(f"{counted(count, 'pod')} of {name}" for name, count in counts.items())


def _unfinished(run: RunResult) -> Iterator[str]:
    """Yield a line on the Jobs that failed permanently, and one on the gangs that run below their minimum size."""
    if run.failed:
        jobs = listed(f"{_short(each.job)} after {time_text(each.at_s)} ({each.reason})" for each in run.failed)
        yield f"{counted(len(run.failed), 'Job')} failed permanently: {jobs}."
    if run.half_started:
        gangs = listed(
            f"{_short(item.workload)} with {item.members} of {item.minimum} members" for item in run.half_started
        )
        is_deadlock = sum(each.waits_for_good for each in run.half_started) > 1
        yield f"{'A deadlock of half-started gangs' if is_deadlock else 'Gangs below their minimum size'}: {gangs}."


def _with_one_name(text: str, workload: str) -> str:
    """Replace the PodGroup's name in the scheduler message *text* with the name of its *workload*.

    The report then uses one name for the job throughout. *workload* is given as ``namespace/name``.

    The scheduler refers to the group either as ``Kind/name`` or by a name generated from its owner's UID.
    """
    namespace, name = map(re.escape, workload.split("/", 1))
    names = rf"(?:(?<=its group )|(?<=its gang ))\w+/{name}(?![\w-])|PodGroup {namespace}/{NAME_PREFIX}[0-9a-f-]{{36}}"
    return re.sub(names, lambda _: _short(workload), text)


def _without_waiting(run: RunResult, not_simulated: Sequence[str]) -> str:
    if run.not_created:
        return "Some pods cannot be created: see the notes."
    if run.dropped:
        return f"No pod waits at the end, but the run has dropped {counted(len(run.dropped), 'pod')}."
    if not_simulated:
        return f"No pod waits, but {counted(len(not_simulated), 'workload')} could not be simulated: see the notes."
    if run.repeats and run.repeats.waits:
        return "No pod waits in the first run, but some do in others."
    running = _pods_run(_running(run))
    if not run.over_time:
        return f"No pod waits. {sentence(f'after the drain, {running}' if run.drained else running)}"
    jobs = run.over_time.total_waits.jobs
    state = "all jobs have finished" if jobs and run.over_time.ends.ended == jobs else running
    return f"No pod waits. After {time_text(run.elapsed_s)}, {state}."


def _running(run: RunResult) -> int:
    return sum(len(node.pods) for node in run.after.nodes)


def _pods_run(count: int) -> str:
    return {0: "no pod runs", 1: "1 pod runs"}.get(count, f"{count} pods run")


def _outcome(run: RunResult, not_simulated: Sequence[str], wide: bool) -> list[str]:
    """Say how many pods run and wait at the end, and give each cause of waiting with its workloads.

    The causes of the pods that waited before a drain need *wide*, because they would bury what the drain changes.
    """
    total = sum(len(each.pods) for each in run.waiting)
    if not total:
        return [_without_waiting(run, not_simulated)]
    head = f"{_pods_run(_running(run))}, and {total} wait{'s' * (total == 1)}"
    if run.over_time:
        head = f"after {time_text(run.elapsed_s)}, {head}"
    elif run.drained:
        head = f"after the drain, {head}"
    later, earlier = split_at_drain(run)
    if not earlier:
        return [sentence(head), *_causes(later, wide)]
    count = sum(len(each.pods) for each in earlier)
    change = f"Of those, {count} already waited before the drain." if later else "The drain adds no waiting pod."
    title = "  Already waiting before the drain:"
    if wide:
        before = [title, *(f"  {line}" for line in _causes(earlier, wide))]
    else:
        before = [f"{title} {_names(earlier)}. -o wide shows why."]
    return [f"{sentence(head)} {change}", *_causes(later, wide), *before]


def _causes(waiting: Sequence[WaitingPods], wide: bool) -> list[str]:
    by_cause = dict[str, list[WaitingPods]]()
    for each in waiting:
        by_cause.setdefault(_with_one_name(each.sentence, each.workload), []).append(each)
    causes = [f"  {_names(pods)}: {cause}" for cause, pods in by_cause.items()]
    if len(causes) > _MAX_ROWS and not wide:
        causes[_MAX_ROWS:] = [f"  -o wide lists all {len(causes)} causes."]
    return causes


def _events(run: RunResult) -> Iterator[tuple[str, str]]:
    # The answer of a single run begins with the drain.
    yield from ((title.capitalize(), text) for title, text in _outcomes(run).items() if title != "drain")
    if run.bound and not run.over_time and round(run.bound[-1].at_s):
        yield "Placed last", f"{_short(run.bound[-1].pod)} after {time_text(run.bound[-1].at_s)}"


def _details(run: RunResult) -> Iterator[tuple[str, str]]:
    if run.bound:
        also = ", including those that were evicted later" if run.preempted or run.drained else ""
        yield "Placed", f"{counted(len(run.bound), 'pod')} during the simulation{also}"
    yield from resource_facts(run)
    if run.waiting and (message := _with_one_name(run.waiting[0].message, run.waiting[0].workload)):
        yield (
            f"Event of {_short(run.waiting[0].workload)}",
            message.partition(" preemption:")[0].removesuffix(", pod group").removesuffix(";"),
        )


def _outcomes(run: RunResult) -> dict[str, str]:
    rows = {}
    if run.preempted:
        victims = listed(f"{_short(each.pod)} from {each.node}" for each in run.preempted)
        rows["preempted"] = f"{counted(len(run.preempted), 'pod')}, evicted to make room for others: {victims}"
    if run.drained:
        evicted = counted(sum(each.evicted for each in run.drained), "pod")
        protected = listed(_short(pod) for each in run.drained for pod in each.kept)
        end = f"; unfinished, because disruption budgets protect {protected}" if protected else ""
        rows["drain"] = f"{evicted} evicted from {listed(each.node for each in run.drained)}{end}"
    if run.repeats:
        rows["all runs"] = _repeats(run.repeats)
    if run.filling:
        rows["until full"] = _filling(run.filling, len(run.after.nodes))
    if run.filling and run.filling.is_full:
        rows["why no more"] = run.filling.sentence
    return rows


def _repeats(repeats: Repeats) -> str:
    ordered = sorted(repeats.waits.items(), key=lambda each: -len(each[1]))
    waits = (f"{_short(name)} waits in {len(seeds)} of {repeats.runs} (--seed {seeds[0]})" for name, seeds in ordered)
    return listed(waits) or f"no pod waits in any of {repeats.runs}"


def _filling(filling: Filling, nodes: int) -> str:
    text = "1 more pod fits" if filling.fit == 1 else f"{filling.fit} more pods fit"
    counts = sorted(filling.by_node.values())
    if filling.together > 1:
        text += f" ({counted(filling.fit // filling.together, 'gang')} of {filling.together})"
    if counts:
        each = " to ".join(map(str, dict.fromkeys((counts[0], counts[-1]))))
        text += f", {each} on each node" if len(counts) == nodes else f", {each} each on {counted(len(counts), 'node')}"
    return text if filling.is_full else f"{text}; --max-pods allows no more"


def _shows_teams(runs: Sequence[RunResult]) -> bool:
    return len(teams_of(runs)) > 1


def _teams(runs: Sequence[RunResult], wide: bool) -> Iterator[list[str]]:
    """Yield a table of per-team results for each scheduler configuration. A single team with a quota needs *wide*."""
    if not (_shows_teams(runs) or (wide and any(run.queues for run in runs))):
        return
    device = main_device(runs)
    teams = teams_of(runs)
    omitted = 0 if wide else max(0, len(teams) - _MAX_QUEUES)
    for index, run in enumerate(runs):
        rows: list[Sequence[str]]
        if wide:
            rows = [*zip(("", "team"), *team_titles(device), strict=True)]
            rows += ((name, *team_rows(results, device)[index]) for name, results in teams.items())
        else:
            rows = short_team_table({name: results[index] for name, results in teams.items()}, device)
        lines = _indented(rows[: len(rows) - omitted], range(1, len(rows[0])))
        yield [f"Teams{_with_config(run, runs)}:", *lines, *_more(omitted), *[_DELAY] * wide]


def _more(omitted: int) -> list[str]:
    return [f"  {omitted} more: see -o wide"] if omitted else []


def _queues(run: RunResult, runs: Sequence[RunResult], wide: bool) -> list[str]:
    """Format the queues' final usage. Without *wide*, only several queues get a table, unless the teams have one."""
    title = f"Queues at the end{_with_config(run, runs)}:"
    if wide and run.queues:
        return [title, *(f"  {line}" for line in queue_table(run.queues, wide=True))]
    if len(run.queues) <= 1 or run.over_time:
        return []
    rows = [("queue", "resource", "in use", "guaranteed", "limit")]
    for queue in run.queues[:_MAX_QUEUES]:
        name = "  " * queue.depth + queue.name
        for each in queue.resources:
            amounts = (each.used, each.guaranteed, each.limit)
            used, guaranteed, limit = ("none" if it is None else cell_text(each.resource, it) for it in amounts)
            rows.append((name, resource_text(each.resource), used, guaranteed, limit))
        if not queue.resources:
            rows.append((name, "no quota", "", "", ""))
    return [title, *_indented(rows, range(2, 5)), *_more(len(run.queues[_MAX_QUEUES:]))]


def _gangs(gangs: Sequence[GangRacks], wide: bool) -> list[str]:
    """Format a table of how many topology domains, such as racks, each gang spanned, and the fewest possible.

    A truncated table shows the gangs that exceed that minimum the most.
    """
    worst = sorted(gangs, key=lambda each: (each.fewest or each.racks) - each.racks)
    shown = gangs if wide or len(gangs) <= _MAX_ROWS else worst[:_MAX_ROWS]
    rows: list[Sequence[str]] = [("gang", "members", f"{domain_noun(gangs[0].level)}s used", "fewest possible")]
    rows += (
        (_short(item.workload or item.gang), str(item.members), str(item.racks), str(item.fewest or "-"))
        for item in shown
    )
    if len(gangs) > _MAX_ROWS:
        fewest = sum(each.fewest or 0 for each in gangs) if all(each.fewest for each in gangs) else "-"
        sums = sum(each.members for each in gangs), sum(each.racks for each in gangs), fewest
        rows.append((f"all {len(gangs)} starts" + " (see -o wide)" * (not wide), *map(str, sums)))
    has_restarts = len({each.gang for each in gangs}) < len(gangs)
    return [*_indented(rows, range(1, 4)), *["  A gang counts again each time that it restarts."] * has_restarts]


def _shapes(run: RunResult) -> list[str]:
    def counts(headroom: RoomForPods | None) -> tuple[str, str]:
        return (str(headroom.fit), str(min(headroom.in_one_piece.values(), default="-"))) if headroom else ("-", "-")

    rows = [("pods like", "requests", "more fit before", "if unfragmented", "more fit after", "if unfragmented")]
    for headroom in run.after.room:
        before = next((each for each in run.before.room if each.shape == headroom.shape), None)
        requests = ", ".join(amount_text(*each) for each in headroom.requests.items())
        rows.append((_short(headroom.like), requests or "none", *counts(before), *counts(headroom)))
    limit = "Inter-pod constraints, claims and your plugins may allow fewer. --until-full FILE checks them all."
    return [*_indented(rows, range(2, 6)), limit]


def _nodes(run: RunResult) -> list[str]:
    names = in_demand(run.after)
    rows = [("node", *(f"free {resource_text(name)}" for name in names), "pods")]
    for node in sorted(run.after.nodes, key=lambda each: natural(each.name)):
        free = (free_text(node, name) for name in names)
        workloads = Counter(_short(each.workload) for each in node.pods).most_common()
        pods = listed(f"{count} " * (count > 1) + name for name, count in workloads)
        rows.append((node.name + " (cordoned)" * node.cordoned, *free, pods))
    return _indented(rows, range(1, len(names) + 1))


def _comparison(simulation: Simulation, wide: bool) -> Iterator[Sequence[str]]:
    """Yield the table that compares the runs: a row has a title, and a cell for each scheduler configuration."""
    runs = simulation.runs
    yield "", *(run.config for run in runs)
    yield from _unscheduled_rows(simulation)
    yield from _most_free_rows(runs, wide)
    yield from _node_failure_rows(runs)
    yield from _outcome_rows(runs)
    yield from _last_placement_rows(runs)
    yield _first_difference_row(simulation, wide)


def _unscheduled_rows(simulation: Simulation) -> Iterator[Sequence[str]]:
    """Yield a row for the pods that wait at the end, and one for the workloads without pods, if any run has them."""
    runs = simulation.runs
    if any(run.waiting for run in runs):
        yield "waiting", *(_names(run.waiting) or "no pod" for run in runs)
    without_pods = [len(run.not_created) + len(simulation.not_played) for run in runs]
    if any(without_pods):
        yield "without pods", *(counted(count, "workload") for count in without_pods)


def _most_free_rows(runs: Sequence[RunResult], wide: bool) -> Iterator[Sequence[str]]:
    has_waiting = any(run.waiting for run in runs)
    # Finished jobs leave the nodes empty, and empty nodes are the same with each configuration.
    is_end_relevant = not runs[0].over_time or ((wide or has_waiting) and any(map(_running, runs)))
    if is_end_relevant:
        for name in in_demand(*(run.after for run in runs)):
            title = f"most free {resource_text(name)} on one node"
            yield title, *(cell_text(name, totals_of(run.after, name).largest) for run in runs)


def _node_failure_rows(runs: Sequence[RunResult]) -> Iterator[Sequence[str]]:
    """Yield how many pods a node's failure costs the workloads for which the runs differ, or else the first one."""
    losses = [{each.workload: f"{each.loses} of {each.pods} pods" for each in run.losses} for run in runs]
    workloads = list(dict.fromkeys(name for each in reversed(losses) for name in each))
    differing = [name for name in workloads if len({each.get(name) for each in losses}) > 1]
    for name in differing[:_MAX_ROWS] or workloads[:1]:
        yield f"if one node fails, {_short(name)} loses", *(each.get(name, "-") for each in losses)


def _outcome_rows(runs: Sequence[RunResult]) -> Iterator[Sequence[str]]:
    """Yield a row for each outcome that any run has, such as preemptions or a drain."""
    outcomes = list(map(_outcomes, runs))
    for title in dict.fromkeys(title for each in outcomes for title in each):
        yield title, *(each.get(title, "no pod") for each in outcomes)


def _last_placement_rows(runs: Sequence[RunResult]) -> Iterator[Sequence[str]]:
    """Yield a row with the pod that each run placed last, if the times of these placements differ noticeably."""
    if any(run.over_time or not run.bound for run in runs):
        return
    lasts = [run.bound[-1] for run in runs]
    times_s = [each.at_s for each in lasts]
    if max(times_s) - min(times_s) >= LATER_S:
        yield "placed last", *(f"{_short(each.pod)} after {time_text(each.at_s)}" for each in lasts)


def _first_difference_row(simulation: Simulation, wide: bool) -> Sequence[str]:
    title = "first pod placed differently"
    if choices := simulation.first_difference:
        return title, *(f"{_short(choices[0].pod)} on {_choice(each, wide)}" for each in choices)
    return title, f"none in {counted(len(simulation.runs[0].bound), 'placement')}"


def _choice(choice: NodeChoice, wide: bool) -> str:
    when = f" after {time_text(choice.at_s)}" if choice.at_s else ""
    if choice.score is None or not wide:
        return f"{choice.node or 'no node'}{when}"
    rest = f"{choice.equal} nodes tied" if choice.equal > 1 else f"next best {choice.next_score}"
    return f"{choice.node}{when} (score {choice.score}, {rest})"
