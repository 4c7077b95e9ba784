"""`berth size`: counts the nodes that some workloads need."""

import sys
from argparse import Namespace
from collections.abc import Sequence

from msgspec.structs import replace

from berth.api.requests import CPU, MEMORY, quantity_text
from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.parsers.size import EXAMPLE_NODE, NO_NUMBER, SCHEDULER, size_parser
from berth.cli.flags.table_options import column_titles
from berth.cli.terminal.progress_line import Steps
from berth.cli.terminal.terminal_output import print_answer
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.copies.assumed_config import with_default_rules
from berth.tools.copies.copy_configs import config_of_copy
from berth.tools.copies.reading import read_sources
from berth.tools.remedies.set_flag import SettingError, parse_selection, parse_setting
from berth.tools.reports.over_time_text import time_text
from berth.tools.reports.sizing_text import numbers_text, sizing_text
from berth.tools.reports.terminal import encoded
from berth.tools.simulate.scenario import Scenario
from berth.tools.simulate.sizing.busiest_moment import at_peak
from berth.tools.simulate.sizing.new_cluster import USUAL_SIZE, NodeShape, in_one_domain, without_nodes
from berth.tools.simulate.sizing.search import SizeSearch
from berth.tools.simulate.table_jobs import is_from_table


def size(arguments: Sequence[str]) -> int:
    """Run `berth size`, and return the exit code."""
    parser = size_parser()
    options = parser.parse_intermixed_args(arguments)
    if not (options.sources and options.node):
        parser.error(f"want a SOURCE and --node; try '{parser.prog} example --node {EXAMPLE_NODE}'")
    return exit_code_of(lambda: _size(options))


def _shape(options: Namespace) -> NodeShape:
    """Build the nodes' description from the flags. Of a resource that is given twice, the larger amount counts."""
    given: dict[str, int] = {}
    for name, wanted in options.node:
        given[name] = max(wanted, given.get(name, 0))
    if missing := [name for name in (CPU, MEMORY) if name not in given]:
        raise InputError(f"--node: want cpu and memory, as in {EXAMPLE_NODE}, but {missing[0]} is missing")
    shape = NodeShape(
        {CPU: 0, MEMORY: 0, **USUAL_SIZE, **given}, dict(options.reserved), dict(options.label), options.zones
    )
    for name, reserved in shape.reserved.items():
        if reserved >= (whole := shape.size.get(name, 0)):
            wanted = quantity_text(name, whole)
            found = quantity_text(name, reserved)
            raise InputError(f"--reserved {name}: want less than the node's {wanted}, got {found}")
    return shape


def _scenario(options: Namespace) -> Scenario:
    try:
        settings = list(map(parse_setting, options.set))
        removals = [parse_selection("--remove", each) for each in options.remove]
    except SettingError as error:
        raise InputError(str(error)) from error
    for each in (*settings, *removals):
        if each.kind == "Node":
            raise InputError(f"{each.text}: want a workload or a pod; --node and --label describe the nodes")
    return Scenario(settings=settings, removals=removals)


def _with_counted_jobs(snapshot: Snapshot, shape: NodeShape, scenario: Scenario, *, is_peak: bool) -> Snapshot:
    """Select the jobs of a job table to size the cluster for, and add a note that describes the selection.

    With *is_peak*, only the jobs of the busiest moment are kept. Otherwise all jobs count as running at once.
    """
    jobs = [obj for obj in snapshot.objects if obj["kind"] == "Job" and is_from_table(obj)]
    note = "All jobs of the table count as running at once. --peak counts those that ran at the same time."
    if is_peak:
        if not jobs:
            raise InputError("--peak: want a table of jobs or the output of sacct among the sources")
        for change in (*scenario.settings, *scenario.removals):
            if any(map(change.matches, jobs)):
                raise InputError(f"{change.text}: --peak takes the jobs as they ran; change the table instead")
        snapshot, at_s = at_peak(snapshot, shape.allocatable)
        note = (
            f"The table's jobs count as at their busiest moment, {time_text(at_s)} after its start. "
            "berth simulate tries all moments."
        )
    return replace(snapshot, notes=(*snapshot.notes, note)) if jobs else snapshot


def _size(options: Namespace) -> int:
    if len(options.config) > 1:
        raise InputError(f"--config: want one, got {len(options.config)}")
    shape = _shape(options)
    scenario = _scenario(options)
    copy = copy_options(options, options.sources)
    sources = read_sources(copy, columns=column_titles(options))
    objects = [key for key in options.assume if key.kind != SCHEDULER]
    schedulers = [key.name for key in options.assume if key.kind == SCHEDULER]
    snapshot = without_nodes(sources, objects, is_strict=options.strict_references)
    snapshot = _with_counted_jobs(snapshot, shape, scenario, is_peak=options.peak)
    if snapshot.deployment and not options.config:
        note = "The count follows the profiles and quotas of Berth's Deployment. To ignore them, add --config default."
        snapshot = replace(snapshot, notes=(*snapshot.notes, note))
    effective = with_default_rules(config_of_copy(copy.rules, snapshot), schedulers, snapshot)
    snapshot, shape = in_one_domain(snapshot, shape, effective.config)
    steps = Steps(options.output)
    with steps.shown("Creating the pods"):
        search = SizeSearch(
            snapshot,
            effective,
            scenario,
            shape,
            max_nodes=options.max_nodes,
            explains_all=options.output != "text",
            on_try=steps.trying,
        )
        answers = search.answers()
        sizing = next(answers)
    printed = ""
    while True:
        if options.output == "text" and numbers_text(sizing) != printed:
            print_answer(numbers_text(sizing).removeprefix(f"{printed}\n"))
            sys.stdout.flush()
            printed = numbers_text(sizing)
        with steps.shown("Trying failures"):
            further = next(answers, None)
        if further is None:
            break
        sizing = further
    if printed:
        print_answer(sizing_text(sizing).removeprefix(f"{printed}\n"))
    else:
        print(encoded(sizing, options.output))
    return NO_NUMBER if sizing.nodes is None or sizing.unplaceable else 0
