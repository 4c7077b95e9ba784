"""Takes the question of `kubectl why` to its answer: reads the sources, and chooses how to answer."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import msgspec

from berth.api.meta import Labels
from berth.simulated.controllers.state import Id
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.answers.copy_loading import answers_on
from berth.tools.answers.leader_answers import explain_live, with_leaders_causes
from berth.tools.answers.leader_query import LeaderReply
from berth.tools.answers.new_workloads import has_untested_replicas, named_manifests, without_note_on_checked_quotas
from berth.tools.answers.pod_arguments import names_in
from berth.tools.answers.pod_names import NAMED_KINDS, Named
from berth.tools.answers.single_namespace_source import read_own_namespace
from berth.tools.copies.options import CopyOptions
from berth.tools.copies.reading import read_sources, with_operators_warnings
from berth.tools.explain.document import Explanation, Overview, ShowCause
from berth.tools.records.input_budget import InputBudget
from berth.tools.remedies.search import SearchOptions
from berth.tools.sources.files import joined, read_files
from berth.tools.sources.live import ListsForbiddenError


class Question(msgspec.Struct, frozen=True, kw_only=True):
    """What the user asks about. Without *names* and *new_files*, that is all pending pods of the namespace.

    Attributes:
        namespace: also the default for manifests without one.
        is_selected: says whether the labels of a pod match ``--selector``.
        new_files: the manifests that are not applied yet.
        shows_commands: the answer shows commands, which need the custom resources that own the pods.
    """

    names: Sequence[Named]
    namespace: str
    all_namespaces: bool
    is_selected: Callable[[Labels], bool]
    new_files: Sequence[str]
    shows_commands: bool
    search: SearchOptions


class Progress(NamedTuple):
    """*on_loaded* is called once the copy of the cluster is loaded."""

    show_cause: ShowCause
    on_loaded: Callable[[], None]


def answer_with_leader(question: Question, options: CopyOptions, reply: LeaderReply, progress: Progress) -> Explanation:
    """Complete the leader's *reply* about the one pod of the question."""
    (named,) = question.names
    return explain_live(
        options, named, reply, lambda it: _load_copy(question, options, it, progress).diagnosis_of(named)
    )


def answer_on_copy(
    question: Question, options: CopyOptions, progress: Progress
) -> tuple[Explanation | Overview, CopyAnswers]:
    """Return the answer, and the copy of the cluster that has given it."""
    namespace = question.namespace
    budget = InputBudget(options.limits)
    files = read_files(question.new_files, namespace, budget=budget) if question.new_files else None
    names = [*question.names, *(names_in(files, namespace) if files else ())]
    is_one_pod = [each.kind for each in names] == ["Pod"]
    asked = Id(*names[0]) if names else Id("", "" if question.all_namespaces else namespace, "")
    cluster = _read(question, options, asked if question.shows_commands and not files else None, budget)
    snapshot = joined([cluster, files] if files else [cluster], budget.limits, lazy_running_pods=True)
    if names and not is_one_pod:
        snapshot = without_note_on_checked_quotas(snapshot)
    if names and names[0].kind not in NAMED_KINDS:
        snapshot = with_operators_warnings(options, snapshot, namespace, names[0].name)
    answers = _load_copy(question, options, snapshot, progress, files)
    if is_one_pod:
        return answers.about_one(names[0]), answers
    if not names:
        return answers.about_namespace(asked.namespace, question.is_selected), answers
    if files:
        answers.play(names)
    found = answers.about_named(names, question.is_selected)
    if has_untested_replicas(answers.world, names, found):
        unapplied = files or named_manifests(snapshot, answers.world, names)
        # The first copy has cached the pods' causes.
        answers = answers_on(options.rules, snapshot, question.search, progress.show_cause, unapplied)
        answers.play(names)
        found = answers.about_named(names, question.is_selected)
    if options.may_ask_leader and not files:
        found = with_leaders_causes(options, found, snapshot.origin)
    return found, answers


def _load_copy(
    question: Question, options: CopyOptions, snapshot: Snapshot, progress: Progress, files: Snapshot | None = None
) -> CopyAnswers:
    answers = answers_on(options.rules, snapshot, question.search, progress.show_cause, files)
    progress.on_loaded()
    return answers


def _read(question: Question, options: CopyOptions, asked: Id | None, budget: InputBudget) -> Snapshot:
    """Read the sources. Without permission to list the cluster, read one namespace if that can answer the question."""
    pod_name = asked.name if asked and asked.kind == "Pod" else ""
    key = pod_name and f"{question.namespace}/{pod_name}"
    is_lazy = not question.new_files
    try:
        return read_sources(options, key, lazy_running_pods=is_lazy, asked=asked, with_metrics=True, budget=budget)
    except ListsForbiddenError:
        if question.new_files or len(options.sources) > 1:
            raise
    return read_own_namespace(options.connection, question.namespace, pod_name, asked)
