"""`berth explain` and `kubectl why`: the reason why a pod waits or has its node. Nothing is written to the cluster."""

import os
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.cli.invocation import called
from berth.cli.leader_answers import explain_live, is_for_leader
from berth.cli.named_pods import KINDS, Named, names_in, one_pod, parse_name, parse_selector, waiting_pods_of
from berth.cli.repair_options import add_repair_options, search_options
from berth.cli.source_options import add_world_options, config_for, exit_code_of, namespace_of, read_sources
from berth.explain import explanation
from berth.explain.document import Explanation, Overview, Repair, SharedCause
from berth.explain.overview import overview
from berth.repairs.search import find_repairs
from berth.reports.explanation_text import explanation_text, overview_text
from berth.reports.terminal import encoded
from berth.sources.files import joined, read_files
from berth.worlds.snapshot import InputError, Snapshot
from berth.worlds.world import ClusterWorld

OUTPUTS: Final = ("text", "wide", "json", "yaml")

_ONE_BY_ONE: Final = "Each pod is tried alone. To see if all fit together, use berth simulate."


def explain_parser() -> ArgumentParser:
    parser = ArgumentParser(
        prog=called("explain"),
        usage="%(prog)s [POD | KIND/NAME | -A | -l SELECTOR | -f FILE] [SOURCE ...] [flags]",
        description="Say why a pod waits and what would help, or why it has its node. "
        "Without a pod, group the waiting pods by cause. Nothing is written to the cluster.",
        allow_abbrev=False,
    )
    add = parser.add_argument
    add("words", nargs="*", metavar="SOURCE", help="files, folders, dumps, recordings, - or live; default: live")
    add("-A", "--all-namespaces", action="store_true", help="the waiting pods of all namespaces")
    add("-l", "--selector", default="", help="the waiting pods with these labels, such as app=web")
    add(
        "-f",
        "--filename",
        action="append",
        default=[],
        metavar="FILE",
        help="pods or workloads that are not created yet",
    )
    add("-o", "--output", choices=OUTPUTS, default="text", help="wide has a row for each node")
    add_repair_options(parser)
    add_world_options(parser)
    return parser


def explain(arguments: Sequence[str]) -> int:
    args = explain_parser().parse_intermixed_args(arguments)
    return exit_code_of(lambda: _run(args))


def _run(args: Namespace) -> int:
    namespace, is_selected = namespace_of(args), parse_selector(args.selector)
    names, sources = _names_and_sources(args, namespace)
    if is_for_leader(args, names, sources):
        search_options(args)  # a bad flag must fail even if no copy is searched
        print(_rendered(args, explain_live(args, names[0], lambda copy: _Answers(args, copy).about_one(names[0]))))
        return 0
    manifests = [read_files(args.filename, namespace)] if args.filename else []
    names += [name for each in manifests for name in names_in(each, namespace)]
    key = f"{names[0].namespace}/{names[0].name}" if [each.kind for each in names] == ["Pod"] else ""
    answers = _Answers(args, joined([read_sources(args, sources, "" if manifests else key), *manifests]))
    found: Explanation | Overview
    if key:
        found = answers.about_one(names[0])
    elif names:
        found = answers.about_many(list(filter(is_selected, waiting_pods_of(answers.world, names))))
    else:
        pods = (it for it in answers.world.waiting() if args.all_namespaces or it.metadata.namespace == namespace)
        found = answers.about_many(list(filter(is_selected, pods)))
    print(_rendered(args, found))
    return 0


def _names_and_sources(args: Namespace, namespace: str) -> tuple[list[Named], list[str]]:
    """The first word names pods, unless a flag does, or the word can only be a path."""
    words: list[str] = args.words
    if len(args.config) > 1:
        raise InputError(f"--config: want one, got {len(args.config)}; berth simulate compares configurations")
    if not words or args.all_namespaces or args.selector or args.filename:
        return [], words
    first, *rest = words
    if first.startswith(("/", ".", "-")) or (("." in first or "/" in first) and os.path.isfile(first)):  # noqa: PTH113 - never raises
        return [], words
    if first in KINDS and rest and rest[0] not in ("-", "live") and not os.path.exists(rest[0]):  # noqa: PTH110 - the same
        first += f"/{rest.pop(0)}"
    return [parse_name(first, namespace)], rest


class _Answers:
    """Explains pods on a copy of the cluster."""

    def __init__(self, args: Namespace, snapshot: Snapshot) -> None:
        self._args, self._now_s = args, snapshot.now_s
        self._search = search_options(args)
        self.world = ClusterWorld(snapshot, config_for(args, snapshot))
        self._notes = self.world.notes
        config = "".join(args.config) or ("default" if snapshot.config is None else "its own")
        self._source = f"{snapshot.origin}; rules of {self.world.effective.row.minor}, {config} configuration"

    def about_one(self, named: Named) -> Explanation:
        pod = one_pod(self.world, named)
        return replace(self._completed(self._explained(pod), self._search.time_s), source=self._source)

    def about_many(self, pods: Sequence[Pod]) -> Overview:
        found = overview(self.world.scheduler.questions(), pods, self._explained)
        causes, end_s = list[SharedCause](), time.monotonic() + self._search.time_s
        for cause in found.causes:
            example = self._completed(cause.example, (end_s - time.monotonic()) / (len(found.causes) - len(causes)))
            if example.state == "fits" and len(cause.pods) > 1:
                example = replace(example, limits=(*example.limits, _ONE_BY_ONE))
            causes.append(replace(cause, example=example))
        return replace(found, causes=tuple(causes), source=self._source)

    def _explained(self, pod: Pod, repairs: Sequence[Repair] = (), searched: str = "") -> Explanation:
        return explanation.explain(
            self.world.scheduler.questions(),
            pod,
            repairs=repairs,
            searched=searched,
            with_queue=False,
            now_s=self._now_s,
        )

    def _completed(self, found: Explanation, time_s: float) -> Explanation:
        pod = self.world.pod(found.pod)
        if pod and time_s > 0 and found.state == "waiting" and found.because.kind != "other-scheduler":
            options = replace(self._search, time_s=time_s)
            found = self._explained(pod, *find_repairs(self.world, pod, options, time.monotonic))
        return replace(found, limits=(*found.limits, *self._notes))


def _rendered(args: Namespace, found: Explanation | Overview) -> str:
    wide = args.output == "wide"
    if args.output in ("json", "yaml"):
        return encoded(found, args.output)
    if isinstance(found, Explanation):
        return explanation_text(found, wide=wide)
    return overview_text(found, wide=wide, in_full=not args.all_namespaces)
