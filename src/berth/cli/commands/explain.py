"""`berth explain` and `kubectl why`: the reason why a pod waits or has its node. Nothing is written to the cluster.

Importing the scheduler core takes longer than asking the leader. So the command first shows the leader's cause on the
terminal, and only then imports `explain_answer`, which needs the core for the remedies.
"""

import os
from argparse import Namespace
from collections.abc import Sequence

from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.connection_flags import connection_of
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.parsers.explain import explain_parser
from berth.cli.terminal.progress_line import progress_line
from berth.cli.terminal.terminal_output import print_answer
from berth.process.runtime.garbage_collection import paused_collector
from berth.tools.answers.leader_query import ask_leader
from berth.tools.answers.pod_names import Named, is_kind, parse_name
from berth.tools.explain.document import Explanation
from berth.tools.remedies.disruption_prices import parse_prices


def explain(arguments: Sequence[str]) -> int:
    args = explain_parser().parse_intermixed_args(arguments)
    return exit_code_of(lambda: _run(args))


def _run(args: Namespace) -> int:
    parse_prices(args.price)  # a mistake is reported before any request
    names, sources = _names_and_sources(args, connection_of(args).namespace())
    options = copy_options(args, sources)
    with progress_line(args.output, args.time) as show_cause, paused_collector() as on_loaded:
        is_one_pod = [each.kind for each in names] == ["Pod"]
        asks_leader = is_one_pod and options.may_ask_leader and args.output != "html"
        reply = ask_leader(options, names[0]) if asks_leader else None
        if reply and isinstance(reply.explanation, Explanation) and reply.explanation.state == "waiting":
            show_cause(reply.explanation)
        from berth.cli.commands.explain_answer import answer_text  # noqa: PLC0415 - see the module's docstring

        text = answer_text(args, options, names, reply, show_cause, on_loaded)
    show = print_answer if args.output in ("text", "wide") else print
    show(text)
    return 0


def _names_and_sources(args: Namespace, namespace: str) -> tuple[list[Named], list[str]]:
    """Split the arguments into names and sources. The first names a pod, unless a flag does or it is a path."""
    words: list[str] = args.words
    if not words or args.all_namespaces or args.selector or args.filename:
        return [], words
    first, *rest = words
    if first.startswith(("/", ".", "-")) or (("." in first or "/" in first) and os.path.isfile(first)):  # noqa: PTH113 - never raises
        return [], words
    if is_kind(first) and rest and rest[0] not in ("-", "live") and not os.path.exists(rest[0]):  # noqa: PTH110 - the same
        first += f"/{rest.pop(0)}"
    return [parse_name(first, namespace)], rest
