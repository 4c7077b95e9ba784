"""Builds the answer of `berth explain` from a copy of the cluster, and from the reply of the leader."""

from argparse import Namespace
from collections.abc import Callable

from msgspec.structs import replace

from berth.cli.api_session import namespace_of
from berth.cli.cluster_copy_answers import CopyAnswers, answers_on
from berth.cli.html_output import overview_html, pod_html
from berth.cli.leader_answers import explain_live, with_leaders_causes
from berth.cli.leader_query import LeaderReply, may_ask_leader
from berth.cli.limit_flag import limits_of
from berth.cli.new_workloads import has_untested_replicas, named_manifests, without_note_on_checked_quotas
from berth.cli.pod_arguments import names_in, parse_selector
from berth.cli.pod_names import NAMED_KINDS, Named
from berth.cli.progress_line import ShowCause
from berth.cli.single_namespace_source import read_own_namespace
from berth.cli.source_options import read_sources, with_operators_warnings
from berth.simulated.controllers.state import Id
from berth.simulated.worlds.snapshot import Snapshot, without_data
from berth.tools.explain.document import Explanation, Overview
from berth.tools.records.input_budget import InputBudget
from berth.tools.reports.explanation_text import explanation_text, overview_text
from berth.tools.reports.terminal import encoded, safe
from berth.tools.sources.files import joined, read_files
from berth.tools.sources.leader import NoLeaderError
from berth.tools.sources.live import ListsForbiddenError


def answer_text(
    args: Namespace,
    names: list[Named],
    reply: LeaderReply | NoLeaderError | None,
    show_cause: ShowCause,
    on_loaded: Callable[[], None],
) -> str:
    """Explain *names*, or all pending pods if there are none. *reply* is None if the leader was not asked."""

    def on_copy(snapshot: Snapshot, files: Snapshot | None = None) -> CopyAnswers:
        answers = answers_on(args, snapshot, show_cause, files)
        on_loaded()
        return answers

    namespace = namespace_of(args)
    is_selected = parse_selector(args.selector)
    sources = args.sources
    if reply is not None:
        return _rendered(args, explain_live(args, names[0], reply, lambda it: on_copy(it).about_one(names[0])))
    budget = InputBudget(limits_of(args))
    manifests = [read_files(args.filename, namespace, budget=budget)] if args.filename else []
    names = [*names, *(name for each in manifests for name in names_in(each, namespace))]
    pod_name = names[0].name if [each.kind for each in names] == ["Pod"] else ""
    asked = Id(*names[0]) if names else Id("", "" if args.all_namespaces else namespace, "")
    shows_commands = not args.all_namespaces or args.output != "text"
    cluster = _read(args, namespace, asked if shows_commands and not manifests else None, budget)
    snapshot = joined([cluster, *manifests], budget.limits, lazy_running_pods=True)
    if names and not pod_name:
        snapshot = without_note_on_checked_quotas(snapshot)
    if names and names[0].kind not in NAMED_KINDS:
        snapshot = with_operators_warnings(args, snapshot, namespace, names[0].name)
    answers = on_copy(snapshot, *manifests)
    found: Explanation | Overview
    if pod_name:
        found = answers.about_one(names[0])
    elif names:
        if manifests:
            answers.play(names)
        found = answers.about_named(names, is_selected)
        if has_untested_replicas(answers.world, names, found):
            files = manifests[0] if manifests else named_manifests(snapshot, answers.world, names)
            answers = answers_on(args, snapshot, show_cause, files)  # the first copy has cached the pods' causes
            answers.play(names)
            found = answers.about_named(names, is_selected)
        if not manifests and may_ask_leader(args, sources):
            found = with_leaders_causes(args, found)
    else:
        found = answers.about_namespace("" if args.all_namespaces else namespace, is_selected)
    return _page(args, answers, found) if args.output == "html" else _rendered(args, found)


def _read(args: Namespace, namespace: str, asked: Id | None, budget: InputBudget) -> Snapshot:
    """Read the sources. Without permission to list the cluster, read one namespace if that can answer the question."""
    pod_name = asked.name if asked and asked.kind == "Pod" else ""
    key = pod_name and f"{namespace}/{pod_name}"
    try:
        return read_sources(
            args, args.sources, key, lazy_running_pods=not args.filename, asked=asked, with_metrics=True, budget=budget
        )
    except ListsForbiddenError:
        if args.filename or len(args.sources) > 1:
            raise
    return read_own_namespace(args, namespace, pod_name, asked)


def _page(args: Namespace, answers: CopyAnswers, found: Explanation | Overview) -> str:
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
