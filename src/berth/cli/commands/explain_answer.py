"""The part of `berth explain` that needs the scheduler core: gets the answer, and formats it."""

from argparse import Namespace
from collections.abc import Callable

from msgspec.structs import replace

from berth.cli.flags.copy_options import offline_sources
from berth.cli.flags.remedy_options import search_options
from berth.simulated.worlds.snapshot import without_data
from berth.tools.answers.html_output import overview_html, pod_html
from berth.tools.answers.leader_query import LeaderReply
from berth.tools.answers.pod_arguments import parse_selector
from berth.tools.answers.pod_names import Named
from berth.tools.answers.question import Progress, Question, answer_on_copy, answer_with_leader
from berth.tools.copies.options import CopyOptions
from berth.tools.explain.document import Explanation, Overview, ShowCause
from berth.tools.reports.explanation_text import explanation_text, overview_text
from berth.tools.reports.terminal import encoded, safe


def answer_text(
    args: Namespace,
    options: CopyOptions,
    names: list[Named],
    reply: LeaderReply | None,
    show_cause: ShowCause,
    on_loaded: Callable[[], None],
) -> str:
    """Explain *names*, or all pending pods if there are none. *reply* is None if the leader was not asked."""
    question = Question(
        names=names,
        namespace=options.connection.namespace(),
        all_namespaces=args.all_namespaces,
        is_selected=parse_selector(args.selector),
        new_files=args.filename,
        shows_commands=not args.all_namespaces or args.output != "text",
        search=replace(search_options(args), offline_sources=offline_sources(args, options.sources, args.filename)),
    )
    progress = Progress(show_cause, on_loaded)
    if reply is not None:
        return _rendered(args, answer_with_leader(question, options, reply, progress))
    found, answers = answer_on_copy(question, options, progress)
    if args.output != "html":
        return _rendered(args, found)
    return pod_html(found, _rendered(args, found)) if isinstance(found, Explanation) else overview_html(answers, found)


def _rendered(args: Namespace, found: Explanation | Overview) -> str:
    wide = args.output == "wide"
    if args.output in ("json", "yaml"):
        return encoded(found, args.output)
    first = without_data(found.limits)
    found = replace(found, limits=tuple(each for each in found.limits if each not in first))
    if isinstance(found, Explanation):
        text = explanation_text(found, wide=wide)
    else:
        text = overview_text(found, wide=wide, in_full=not args.all_namespaces)
    return "\n".join([*map(safe, first), text])
