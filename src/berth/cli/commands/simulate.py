"""`berth simulate`: simulates changes on a copy of a cluster."""

import shlex
import shutil
import sys
from argparse import Namespace
from collections.abc import Iterator, Sequence
from contextlib import redirect_stdout
from functools import partial
from itertools import zip_longest
from textwrap import TextWrapper, wrap
from typing import Any, Final

from msgspec.structs import replace

from berth.cli.commands.move_planning import check_plan_options, print_plan
from berth.cli.commands.plugin_debugging import watching_plugins
from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.parsers.simulate import OUTPUTS, WAITS, simulate_parser
from berth.cli.flags.shared_flags import SOURCES_HELP
from berth.cli.flags.table_options import column_titles
from berth.cli.terminal.progress_line import ShowStep, step_line
from berth.cli.terminal.terminal_output import WIDEST, print_answer
from berth.core.cluster.stores.objects import Kind
from berth.simulated.worlds.loading import gates_in_use
from berth.simulated.worlds.simulated_api_server import plural_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster, Timing
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.simulated.worlds.time_annotations import RUNS_FOR
from berth.tools.answers.html_output import simulation_html
from berth.tools.copies.assumed_config import with_default_rules
from berth.tools.copies.copy_configs import config_of_copy
from berth.tools.copies.options import DEFAULT_CONFIG, CopyOptions, Rules
from berth.tools.copies.reading import read_sources
from berth.tools.explain.formatting import listed
from berth.tools.records.input_budget import InputBudget
from berth.tools.remedies.set_flag import Selection, SettingError, parse_selection, parse_setting
from berth.tools.reports.history_page import history_html
from berth.tools.reports.over_time_plot import over_time_svg
from berth.tools.reports.over_time_text import time_text
from berth.tools.reports.simulate_advice import next_step
from berth.tools.reports.simulated_times import UsersTimes
from berth.tools.reports.simulation_text import simulation_text
from berth.tools.reports.terminal import encoded, safe
from berth.tools.simulate.delayed_arrivals import has_times, misspelt_times
from berth.tools.simulate.history import as_history, past_schedulers
from berth.tools.simulate.results import RunResult, Simulation
from berth.tools.simulate.scenario import Scenario
from berth.tools.simulate.scenario_run import Progress, ScenarioRun
from berth.tools.simulate.simulation import Measures, Setup, run_simulation
from berth.tools.simulate.table_jobs import with_fitted_jobs, with_gates_for_gangs
from berth.tools.sources.skipped_note import without_in_skipped_note

_PLOTS: Final = {"svg": over_time_svg, "report": history_html}
_QUOTA: Final = Kind[Any]("ResourceQuota", dict, "v1", "resourcequotas")
_LOADING: Final = "Loading the cluster"
_LEAST_CELL: Final = 10  # a narrower cell would break most words


def simulate(arguments: Sequence[str]) -> int:
    """Run `berth simulate`, and return the exit code."""
    parser = simulate_parser()
    options = parser.parse_intermixed_args(arguments)
    if not options.sources:
        parser.error(f"want a SOURCE: {SOURCES_HELP}; try '{parser.prog} example'")
    return exit_code_of(lambda: _simulate(options))


def _scenario(options: Namespace) -> Scenario:
    if options.nodes_after and not options.add_nodes:
        raise InputError("--nodes-after needs --add-nodes")
    try:
        return Scenario(
            settings=list(map(parse_setting, options.set)),
            removals=[parse_selection("--remove", each) for each in options.remove],
            new_nodes=options.add_nodes,
            nodes_after_s=options.nodes_after,
            drains=[Selection(each, "Node", each.removeprefix("node/")) for each in options.drain],
            anew=options.anew,
            order=options.order,
            until_s=options.until,
            timing=Timing(ready_after_s=options.ready_after, job_takes_s=options.job_takes),
        )
    except SettingError as error:
        raise InputError(str(error)) from error


def _setup(options: Namespace, rules: Rules, sources: Snapshot, template: Snapshot | None, file: str) -> Setup:
    """Prepare the sources for one configuration, whatever it is compared with."""
    snapshot = with_gates_for_gangs(sources)
    if options.history:
        groups_for_owners = config_of_copy(rules, snapshot, file).config.groups_for_owners
        snapshot = as_history(snapshot, groups_for_owners=groups_for_owners)
    snapshot = replace(snapshot, notes=(*snapshot.notes, *misspelt_times(snapshot)))
    if template is not None and snapshot.config is None:
        snapshot = replace(snapshot, gates={**gates_in_use(template), **snapshot.gates})
    effective = config_of_copy(rules, snapshot, file)
    if options.play_timers and effective.user_plugins and snapshot.deployment and not file:
        raise InputError(
            "--play-timers: want --config, because the plugins would send requests to addresses from the ConfigMap of "
            f"the Deployment {snapshot.deployment}"
        )
    if options.history:
        effective = with_default_rules(effective, past_schedulers(sources), snapshot)
    unnamed = DEFAULT_CONFIG if snapshot.config is None else "the source's configuration"
    return Setup(file or unnamed, effective, with_fitted_jobs(snapshot, effective))


def _without_watched_in_note(setups: Sequence[Setup], setup: Setup) -> Setup:
    """Remove the kinds that users' plugins watch from the note about skipped objects."""
    watched = {
        kind.plural for each in setups for plugin in each.effective.user_plugins.values() for kind in plugin.kinds
    }
    snapshot = without_in_skipped_note(
        setup.snapshot, lambda each: plural_of({"kind": each.name.partition(".")[0]}) in watched
    )
    return setup._replace(snapshot=snapshot)


def _in_time(options: Namespace, snapshot: Snapshot, scenario: Scenario) -> Scenario:
    """Enable the simulation of run times and waiting times, if annotations or flags ask for it."""
    is_annotated = has_times(snapshot) or options.wait_at_most is not None
    timing = replace(scenario.timing, is_annotated=is_annotated, wait_at_most_s=options.wait_at_most)
    if options.output in _PLOTS and not timing.pods_end:
        rule = f"want the annotation {RUNS_FOR}, --history, --job-takes or --wait-at-most"
        raise InputError(f"-o {options.output} plots time: {rule}")
    return replace(scenario, timing=timing)


def _simulate(options: Namespace) -> int:
    scenario = _scenario(options)
    if options.strict_kinds and not options.fail_if_waiting:
        raise InputError("--strict-kinds needs --fail-if-waiting")
    copy = copy_options(options, options.sources, options.plugin_timeout)
    if check_plan_options(options):
        return _plan_moves(options, copy, scenario)
    if options.output not in ("", *OUTPUTS):
        raise InputError(f"--output: want one of {', '.join(OUTPUTS)}, got {options.output!r}")
    budget = InputBudget(copy.limits)
    sources = read_sources(copy, more_kinds=[_QUOTA], columns=column_titles(options), budget=budget)
    template = read_sources(replace(copy, sources=(options.until_full,)), budget=budget) if options.until_full else None
    measures = Measures(options.runs, template, options.max_pods)
    with step_line(options.output, _LOADING) as show, watching_plugins(options) as call_timer:
        setups = [_setup(options, copy.rules, sources, template, file) for file in options.config or [""]]
        setups = list(map(partial(_without_watched_in_note, setups), setups))
        snapshot = setups[0].snapshot
        scenario = _in_time(
            options, snapshot, replace(scenario, timing=replace(scenario.timing, call_timer=call_timer))
        )
        simulation, worlds = run_simulation(setups, scenario, measures, partial(_progress, show), show)
    times = (UsersTimes(each.snapshot, each.effective.config) for each in setups)
    simulation = replace(simulation, runs=list(map(UsersTimes.of_run, times, simulation.runs, strict=True)))
    _print_result(options, simulation, worlds, scenario)
    return _check_waiting(options, simulation, snapshot) if options.fail_if_waiting else 0


def _plan_moves(options: Namespace, copy: CopyOptions, scenario: Scenario) -> int:
    """Print a plan of moves for the cluster as *scenario* leaves it, and return the exit code."""
    if options.history or options.wait_at_most is not None:
        raise InputError("--history and --wait-at-most do not go with a plan of moves, which is for the present")
    snapshot = read_sources(copy, columns=column_titles(options))
    scenario = replace(scenario, waits_for_plugins=False)
    with step_line(options.output, _LOADING):
        world = ScenarioRun(snapshot, config_of_copy(copy.rules, snapshot), scenario, snapshot.seed).to_end()
    return print_plan(options, world)


def _print_result(
    options: Namespace, simulation: Simulation, worlds: list[SimulatedCluster], scenario: Scenario
) -> None:
    is_text = options.output in ("", "text", "wide")
    advice = ""
    if is_text and len(worlds) == 1:
        with redirect_stdout(sys.stderr):  # the cause is found by calling plugins again
            advice = next_step(simulation.runs[0], worlds[0], scenario)
    text = _render(options, simulation, advice)
    if options.output == "html":
        with redirect_stdout(sys.stderr):  # the page's answers call plugins again
            text = simulation_html(simulation, worlds, text)
    write = print_answer if is_text else print
    write(text)


def _check_waiting(options: Namespace, simulation: Simulation, snapshot: Snapshot) -> int:
    """Return the exit code of --fail-if-waiting. Objects that cannot be checked fail too, and are named on stderr."""
    unplayed = [] if options.allow_unplayed else [each.name for each in snapshot.skipped if each.hides_pods]
    if unplayed:
        _warn(f"--fail-if-waiting cannot check {listed(dict.fromkeys(unplayed))}. --allow-unplayed accepts that.")
    unknown = _failing_kinds(options, snapshot)
    if unknown:
        flags = shlex.join(f"--no-pods-from={each}" for each in unknown)
        text = f"--fail-if-waiting cannot tell whether an operator creates pods for {listed(unknown)}."
        _warn(f"{text} If none does, add {flags}")
    return WAITS if any(map(_has_unscheduled_pods, simulation.runs)) or unplayed or unknown else 0


def _has_unscheduled_pods(run: RunResult) -> bool:
    waits_with_other_seed = run.repeats and run.repeats.waits
    return bool(run.waiting or run.dropped or run.not_created or waits_with_other_seed)


def _warn(text: str) -> None:
    sys.stdout.flush()  # a log that merges both streams must show the result first
    print(safe(text), file=sys.stderr)


def _progress(show: ShowStep, run: str) -> Progress:
    show(f"{run}: placing the first pods")
    return lambda at_s, waiting, share: show(f"{run}: {time_text(at_s)} simulated, {waiting} waiting", share)


def _failing_kinds(options: Namespace, snapshot: Snapshot) -> list[str]:
    """Return the unknown kinds of new objects for which --fail-if-waiting fails."""
    if options.allow_unplayed and not options.strict_kinds:
        return []
    reasons = ("template", "unknown") if options.strict_kinds else ("template",)
    declared = {each.lower() for each in options.no_pods_from}
    return sorted({it.name for it in snapshot.skipped if it.reason in reasons and it.name.lower() not in declared})


def _render(options: Namespace, simulation: Simulation, advice: str) -> str:
    if options.output in _PLOTS:
        for note in simulation.notes:
            print(safe(f"Note: {note}"), file=sys.stderr)
        return _PLOTS[options.output](simulation)
    if options.output in ("json", "yaml"):
        return encoded(simulation, options.output)
    is_on_screen = sys.stdout.isatty() and options.output != "html"
    is_wide = options.output == "wide"
    # A pager would tear long columns apart.
    is_piped_comparison = len(simulation.runs) > 1 and not (is_on_screen or is_wide)
    width = min(shutil.get_terminal_size().columns, WIDEST) if is_on_screen else WIDEST
    fit = partial(_folded, width) if is_on_screen or is_piped_comparison else list
    text = simulation_text(simulation, next_step=advice, wide=is_wide, with_shapes=options.until_full == "", fit=fit)
    if not is_piped_comparison:
        return text
    lines = TextWrapper(width, subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)
    return "\n".join(line if line.startswith(" ") else lines.fill(line) for line in text.split("\n"))


def _folded(width: int, rows: Sequence[Sequence[str]]) -> Iterator[Sequence[str]]:
    """Break the cells of runs that stand side by side, so that each stays in its column on the terminal."""
    gap = len("  ")
    room = (width - gap - max(len(row[0]) for row in rows)) // (len(rows[-1]) - 1) - gap
    for title, *cells in rows:
        yield from zip_longest(
            [title], *(wrap(cell, max(room, _LEAST_CELL), break_on_hyphens=False) for cell in cells), fillvalue=""
        )
