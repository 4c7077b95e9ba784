"""The plans of `berth simulate`: finds the moves that make room for pods or that empty nodes, and writes them."""

import shlex
import sys
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.cli.flags.connection_flags import connection_of
from berth.cli.terminal.command_name import called
from berth.cli.terminal.progress_line import step_line
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError
from berth.tools.answers.pod_arguments import one_pod, waiting_pods_of
from berth.tools.answers.pod_names import parse_name
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import counted, listed
from berth.tools.remedies.moves.defragmentation_search import DefragmentationSearch
from berth.tools.remedies.moves.emptying_search import EmptyingSearch
from berth.tools.remedies.moves.move_plan import MAX_MOVES, MAX_PODS, MovePlan, check_requests
from berth.tools.remedies.moves.plan_dry_run import goal_of, pod_of_size
from berth.tools.reports.emptying_text import emptying_lines
from berth.tools.reports.plan_text import plan_lines
from berth.tools.reports.terminal import encoded, safe, table

_NO_PLAN: Final = 3  # exit code; 1 is for bad input, and 2 for bad flags
_FORMATS: Final = {".yaml": "yaml", ".yml": "yaml", ".json": "json"}


class _Found(NamedTuple):
    """The result of a search. A document replaces the *lines*, but not the *remarks*."""

    plan: MovePlan | None
    lines: list[str]
    remarks: list[str]


def check_plan_options(options: Namespace) -> bool:
    """Check the flags for plans of moves. Return True if they ask for a plan."""
    goals = {"--make-room": options.make_room, "--room-for": options.room_for, "--empty-nodes": options.empty_nodes}
    flag = next(filter(goals.get, goals), "")
    if options.take and not (options.make_room or options.room_for):
        raise InputError("--take needs --make-room or --room-for")
    if options.max_moves and not flag:
        raise InputError(f"--max-moves needs {listed(goals, 'or')}")
    if not flag:
        return False
    if options.room_for:
        _requests(options)
    elif (options.take or 1) > (count := _count_of_pods(options)):
        raise InputError(f"--take: want at most {count}, the count of --make-room, got {options.take}")
    if options.output not in ("", "text", *_FORMATS.values()) and Path(options.output).suffix not in _FORMATS:
        raise InputError(f"--output: want text, yaml, json or a file such as plan.yaml, got {options.output!r}")
    if options.runs > 1 or len(options.config) > 1 or options.until is not None or options.until_full is not None:
        raise InputError(f"{flag} cannot be used with --runs, --until, --until-full or a second --config")
    if options.fail_if_waiting:
        raise InputError(f"{flag} cannot be used with --fail-if-waiting")
    return True


def _count_of_pods(options: Namespace) -> int:
    _, has_count, text = options.make_room.partition("=")
    if has_count and not (text.isdecimal() and 1 <= float(text) <= MAX_PODS):
        raise InputError(f"--make-room: want POD, or POD=COUNT from 1 to {MAX_PODS}, got {options.make_room!r}")
    return int(text or 1)


def _requests(options: Namespace) -> dict[str, str]:
    pairs = [each.strip().partition("=") for each in options.room_for.split(",")]
    requests = {name: amount for name, _, amount in pairs}
    if len(requests) < len(pairs):
        raise InputError(f"--room-for: want each resource once, got {options.room_for!r}")
    check_requests(requests, "--room-for")
    return requests


def print_plan(options: Namespace, world: SimulatedCluster) -> int:
    """Search for a plan, print or save it, and return the exit code."""
    end_s = time.monotonic() + options.time
    search = _empty_nodes if options.empty_nodes else _room_for_size if options.room_for else _room_for_pod
    with step_line(options.output, f"Searching for moves, for up to {options.time:g} s"):
        plan, lines, remarks = search(options, world, lambda: time.monotonic() > end_s)
    is_document = options.output in _FORMATS.values()
    if plan and is_document:
        print(encoded(plan, options.output))
        lines = []
    elif plan and Path(options.output).suffix:
        _write(plan, Path(options.output))
        if plan.moves:
            remarks.append(f"To carry it out: {called('move')} {shlex.quote(options.output)}")
    for line in (*lines, *remarks, *world.notes):
        print(safe(line), file=sys.stderr if is_document else sys.stdout)
    return 0 if plan else _NO_PLAN


def _empty_nodes(options: Namespace, world: SimulatedCluster, is_late: Callable[[], bool]) -> _Found:
    search = EmptyingSearch(world, is_late)
    plan = search.plan_for(options.empty_nodes, options.max_moves or MAX_MOVES)
    lines = [f"Plan for {goal_of(plan)}:", *plan_lines(world, plan)] if plan.moves else []
    return _Found(plan, lines, list(emptying_lines(search, plan)))


def _room_for_size(options: Namespace, world: SimulatedCluster, is_late: Callable[[], bool]) -> _Found:
    """Plan moves that make room for up to ``--take`` pods with the requests of ``--room-for``.

    A temporary pending pod with these requests represents them in the search.
    """
    goal = MovePlan(requests=_requests(options), copies=options.take or 1)
    search = DefragmentationSearch(world, is_late)
    with world.trial():
        pod = decoded(world.put(pod_of_size(goal.requests or {})), Pod)
        plans = _plans(options, search, pod, goal.copies)
        if not plans or not (plans[-1].moves or len(plans) == goal.copies):
            room = [f"There is room for {goal_of(replace(goal, copies=len(plans)))}."] if plans else []
            return _Found(None, [*room, *_obstacles(world, None if plans else pod, search)], [])
    plan = replace(goal, copies=len(plans), nodes=plans[-1].nodes, moves=plans[-1].moves)
    if not plan.moves:
        return _Found(plan, [f"No move is needed: there is room for {goal_of(plan)}."], [])
    remarks = [f"No plan was found for {len(plans) + 1}{_within(search)}."] if len(plans) < goal.copies else []
    return _Found(plan, [f"Plan for {goal_of(plan)}:", *plan_lines(world, plan)], remarks)


def _room_for_pod(options: Namespace, world: SimulatedCluster, is_late: Callable[[], bool]) -> _Found:
    pod = _named_pod(options, world)
    count = _count_of_pods(options)
    if count > 1 and world.cluster.group_of(pod):
        raise InputError(f"--make-room: want no count for a member of a group, got {options.make_room!r}")
    search = DefragmentationSearch(world, is_late)
    plans = _plans(options, search, pod, count)
    take = options.take or next((size for size, each in enumerate(plans, 1) if each.moves), count)
    plan = plans[take - 1] if take <= len(plans) else None
    lines = _curve(pod, plans, count, search) if count > 1 and plans else []
    if plan is None:
        lines += _obstacles(world, pod, search)
    elif plan.moves:
        hint = f" (--take {len(plans)} for all)" if take < len(plans) else ""
        lines += [f"Plan to fit {counted(plan.size, 'pod')}{hint}:", *plan_lines(world, plan)]
    else:
        lines.append(f"No move is needed: {pod.metadata.name} gets {plan.pods[0].to}.")
    return _Found(plan, lines, [])


def _plans(options: Namespace, search: DefragmentationSearch, pod: Pod, count: int) -> list[MovePlan]:
    """Return the plans for one pod, for two and so on, up to *count* or the first that is not found."""
    plans = list[MovePlan]()
    while len(plans) < count and (found := search.plan_for(pod, len(plans) + 1, options.max_moves or MAX_MOVES)):
        plans.append(found)
    return plans


def _named_pod(options: Namespace, world: SimulatedCluster) -> Pod:
    named = parse_name(options.make_room.partition("=")[0], connection_of(options).namespace())
    pods = [one_pod(world, named)] if named.kind == "Pod" else waiting_pods_of(world, [named])
    if not pods:
        raise InputError(f"--make-room: no pod of the {named.kind} {named.name} waits; name one of its pods instead")
    return pods[0]


def _curve(pod: Pod, plans: Sequence[MovePlan], count: int, search: DefragmentationSearch) -> list[str]:
    sizes = {len(each.moves): each.size for each in plans}
    end = f"   no plan was found for {len(plans) + 1}{_within(search)}" if len(plans) < count else ""
    rows = [["  moves", *map(str, sizes)], [f"  pods like {pod.metadata.name}", *map(str, sizes.values()), end]]
    return table(rows, right=range(1, len(sizes) + 1))


def _within(search: DefragmentationSearch) -> str:
    return " within the limits of the search" if search.is_cut_short else ""


def _obstacles(world: SimulatedCluster, pod: Pod | None, search: DefragmentationSearch) -> Iterator[str]:
    cause = "" if pod is None or pod.spec.node_name else explain(world.scheduler.dry_runs(), pod).cause
    yield f"No plan was found{_within(search)}. {cause}".rstrip()
    examples = {reason: key for key, reason in sorted(search.staying.items(), reverse=True)}
    for reason, times in Counter(search.staying.values()).most_common():
        yield f"  {examples[reason]} {reason}" + (f" (like {times - 1} more)" if times > 1 else "")
    if search.failure:
        yield f"  in the last plan that was tried, {search.failure}"


def _write(plan: MovePlan, path: Path) -> None:
    try:
        path.write_text(encoded(plan, _FORMATS[path.suffix]) + "\n", encoding="utf-8")
    except OSError as error:
        raise InputError(f"--output {path}: {error.strerror}") from error
