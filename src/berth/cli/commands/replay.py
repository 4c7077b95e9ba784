"""`berth replay`: replays recorded decisions, with the recorded configuration or another one."""

import argparse
import logging
from collections.abc import Iterator, Sequence
from functools import partial

from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.copy_options import rules_of
from berth.cli.flags.limit_flag import limits_of
from berth.cli.flags.parsers.replay import NOT_EQUAL, replay_parser
from berth.core.config.effective import EffectiveConfig
from berth.tools.copies.copy_configs import config_for
from berth.tools.explain.formatting import counted
from berth.tools.records.lines import Header
from berth.tools.records.point_in_time import time_text
from berth.tools.records.recording_files import segments_of
from berth.tools.records.replay import Replay, some_names
from berth.tools.records.simulate_onward import Ending, Onward, simulate_onward
from berth.tools.reports.terminal import encoded, safe, table
from berth.tools.sources.recorded import scheduler_facts


def replay(arguments: Sequence[str]) -> int:
    """Run `berth replay`, and return the exit code."""
    parser = replay_parser()
    args = parser.parse_args(arguments)
    if len(args.config) > 1:
        parser.error(f"--config: want one configuration, got {len(args.config)}")
    logging.getLogger().addHandler(logging.NullHandler())  # the recorded scheduler has logged all this
    return exit_code_of(partial(_run, args))


def _run(args: argparse.Namespace) -> int:
    rules = rules_of(args)

    def config_of(header: Header) -> EffectiveConfig:
        return config_for(rules, scheduler_facts(header, str(args.recording)))

    segments = segments_of(args.recording, limits_of(args))
    onward = None
    compares_effects_only = bool(
        args.config
        or args.emulated_version
        or args.feature_gates
        or args.held_room
        or args.cluster_grows
        or args.eviction_delay
    )
    result = Replay(config_of, compares_effects_only=compares_effects_only, keep=None if args.all else 1)
    result.run(segments)
    if args.onward and result.differences:
        segment, number, *_ = result.differences[0]
        onward = simulate_onward(segments[segments.index(segment) :], number, config_of(segment.header()))
    if args.output == "text":
        print(*map(safe, _text(result, onward)), sep="\n")
    else:
        print(encoded(_document(result, onward), args.output))
    return NOT_EQUAL if result.num_different or result.skipped else 0


def _text(result: Replay, onward: Onward | None) -> Iterator[str]:
    decisions = counted(result.repeated.total(), "decision")
    if result.differences:
        first, *others = result.differences
        verb = "would differ" if result.compares_effects_only else "differs" if result.num_different == 1 else "differ"
        when = time_text(first.recorded.t)
        yield f"{result.num_different} of {decisions} {verb}. The first, at {when}: {first.sentence}"
        yield from (f"  {time_text(each.recorded.t)}  {each.sentence}" for each in others)
    elif result.repeated:
        yield f"{decisions}, all equal."
    elif not result.skipped:
        yield "The recording has no decisions."
    for reason, count in result.skipped.items():
        yield f"{counted(count, 'decision')} could not be repeated: {reason}."
    if onward:
        rows = ("From there on", "waits at the end", "preempted pods")
        columns = rows, ("recorded", *_cells(onward.recorded)), ("simulated", *_cells(onward.played))
        yield from ("", *table(zip(*columns, strict=True)), *onward.notes)
    yield from result.notes


def _cells(ending: Ending) -> tuple[str, str]:
    return some_names(ending.waiting) or "no pod", str(ending.preempted)


def _document(result: Replay, onward: Onward | None) -> object:
    differences = [
        {"place": f"{it.segment.place}:{it.number}", "text": it.sentence, "was": it.recorded, "would": it.repeated}
        for it in result.differences
    ]
    return {
        "version": 1,
        "repeated": dict(result.repeated),
        "different": result.num_different,
        "differences": differences,
        "skipped": dict(result.skipped),
        "onward": onward,
        "notes": list(result.notes),
    }
