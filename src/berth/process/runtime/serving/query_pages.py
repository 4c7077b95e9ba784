"""The pages that ask the core: ``/explain/``, ``/queues``, ``/dump`` and ``/ui/``. The first request imports them.

Remedies and the web page need the simulator, which takes longer to import than all the rest. So they are imported
only for a request that needs them.
"""

import asyncio
from collections.abc import Callable, Generator
from functools import partial
from importlib import import_module
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

import msgspec

from berth.api.pod import Pod
from berth.core.cluster.jobs.group_kinds import DAEMON_SET
from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.cluster.stores.objects import Kind
from berth.core.config.versions import notes_on_version
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.must_wait import CUT_SHORT, Progress, Unfinished
from berth.core.scheduler import Scheduler
from berth.process.runtime.process import Process
from berth.process.runtime.serving.access_reviews import ReviewError
from berth.process.runtime.serving.authorization import Authorizer
from berth.process.runtime.serving.caller_permissions import Caller, MissingRightError
from berth.process.runtime.serving.messages import JSON, Request, Response
from berth.process.runtime.serving.server import NO_SNIFFING, status_response, too_many_requests
from berth.process.runtime.serving.time_budget import OverBudgetError, TimeBudget
from berth.process.runtime.unsupported_claims import UNREAD_CLAIMS, waits_for_unread_claims
from berth.tools.explain import diagnosis
from berth.tools.explain.batch.queues import describe_queues, queue_order_in_leader
from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.diagnosis import Diagnosis, with_limits
from berth.tools.explain.document import Because, Explanation, Finding
from berth.tools.explain.explanation import diagnose
from berth.tools.explain.formatting import SEES_ALL, Viewer
from berth.tools.explain.placement.bound_pod import BoundPod
from berth.tools.explain.placement.rule_checks import with_ineffective_rule
from berth.tools.explain.pods.by_status import diagnose_untried
from berth.tools.explain.refusals import with_preemption_refusal
from berth.tools.records.capture import capture, header_of
from berth.tools.records.encoding import LineEncoder
from berth.tools.records.recording_files import compress

if TYPE_CHECKING:
    from berth.process.runtime.serving.ui_pages import UiPages

_REMEDIES: Final = "berth.tools.remedies.in_leader_search"
_UI_PAGES: Final = "berth.process.runtime.serving.ui_pages"
_DUMP_PATIENCE_S: Final = 50.0  # the connection ends after a minute
_FRAME_BYTES: Final = 256 << 10  # small enough that compressing one frame hardly delays scheduling
_CUT_SHORT: Final = "A search for devices reached its time limit, so some nodes may be judged wrongly."
_MOST_NAMESPACES: Final = 20  # each costs a review; further ones stay hidden


class QueryPages:
    """Answers the requests for these pages.

    The server has checked the permission for the path, and each page checks the permissions for its content.
    """

    def __init__(self, process: Process, authorizer: Authorizer, minor: str) -> None:
        self._process = process
        self._scheduler = process.scheduler
        self._authorizer = authorizer
        self._minor = minor
        self._budget = TimeBudget(lambda: self._scheduler.has_work or self._scheduler.binding_writes > 0)
        self._ui_pages: UiPages | None = None

    async def answer(self, request: Request) -> Response:
        if request.method != "GET":
            return status_response(405, f"want GET, got {request.method}")
        if not (self._process.leadership.is_leader() and self._process.is_ready):  # a missing kind would mislead
            return status_response(503, "this replica does not lead, or has not listed all kinds of objects yet")
        pages = {"explain": self._explain, "queues": self._queues, "dump": self._dump, "ui": self._ui}
        page = pages[request.path.split("/")[1]]
        try:
            return await page(request, Caller(self._authorizer, request.user))
        except MissingRightError as error:
            return status_response(403, f"forbidden: {error}")
        except ReviewError as error:
            return status_response(500, f"authorization failed: {error}")
        except OverBudgetError as error:
            return too_many_requests(str(error))

    async def _explain(self, request: Request, caller: Caller) -> Response:
        namespace, _, name = request.path.removeprefix("/explain/").partition("/")
        if not (namespace and name):
            return status_response(404, "want /explain/NAMESPACE/NAME")
        await caller.require("get", [POD], namespace)
        sees_all = await caller.may("list", POD)
        visible = {namespace: True}
        with_daemon_sets: dict[str, bool] = {}
        listable: dict[tuple[Kind[Any], str], bool] = {}
        viewer = Viewer(
            lambda each: sees_all or visible.setdefault(each, False),
            await caller.may("list", NODE),
            sees_daemon_sets=lambda each: with_daemon_sets.setdefault(each, False),
            sees_kind=lambda kind, scope: listable.setdefault((kind, scope), False),
        )
        find_pod = partial(self._process.informers.pods.store.get, (namespace, name))
        if with_remedies := "repairs" in request.query:
            await asyncio.to_thread(import_module, _REMEDIES)
        steps = partial(explanation_steps, self._scheduler, find_pod, viewer, with_remedies=with_remedies)
        found = await self._budget.run(steps())
        mentioned = list(islice(visible, 1, 1 + _MOST_NAMESPACES))
        allowed = {each: True for each in mentioned if await caller.may("list", POD, each)}
        of_daemon_sets = list(islice(with_daemon_sets, _MOST_NAMESPACES))
        readable = {each: True for each in of_daemon_sets if await caller.may("list", DAEMON_SET, each)}
        lists = {each: True for each in list(listable) if await caller.may("list", *each)}
        if allowed or readable or lists:
            listable.update(lists)
            visible.update(allowed)
            with_daemon_sets.update(readable)
            found = await self._budget.run(steps())
        if found is None:
            return status_response(404, f'no pending or running pod "{name}" in the namespace "{namespace}"')
        found = self._with_unread_claims(found)
        found = with_limits(found, *notes_on_version(self._process.unserved_version, self._minor))
        found = msgspec.structs.replace(found, source=f"rules of {self._minor}, its own configuration")
        return Response(msgspec.json.encode(explanation_of(found)), content_type=JSON, headers=NO_SNIFFING)

    async def _queues(self, _request: Request, caller: Caller) -> Response:
        dry_runs = self._scheduler.dry_runs()
        reader = dry_runs.quotas.reader
        await caller.require("list", (POD, reader.kind) if reader else (POD,))

        def steps() -> Generator[None, None, bytes]:
            yield
            return msgspec.json.encode(describe_queues(dry_runs, queue_order_in_leader(dry_runs)))

        return Response(await self._budget.run(steps()), content_type=JSON, headers=NO_SNIFFING)

    async def _ui(self, request: Request, caller: Caller) -> Response:
        if (decisions := self._process.decisions) is None:
            return status_response(404, "the web page is off; start Berth with --ui")
        await caller.require("list", (POD, NODE))
        if self._ui_pages is None:
            _, module = await asyncio.to_thread(list, map(import_module, (_REMEDIES, _UI_PAGES)))
            self._ui_pages = self._ui_pages or module.UiPages(
                self._process, decisions, self._minor, self._budget, self._for_ui
            )
        return await self._ui_pages.answer(request)

    def _for_ui(self, find_pod: Callable[[], Pod | None], remedies: bool) -> Generator[None, None, Explanation | None]:
        found = yield from explanation_steps(self._scheduler, find_pod, SEES_ALL, with_remedies=remedies)
        return explanation_of(self._with_unread_claims(found)) if found else None

    def _with_unread_claims(self, found: Diagnosis) -> Diagnosis:
        """Correct a diagnosis that takes a claim for missing, although the scheduler cannot read any."""
        informers = self._process.informers
        pod = informers.pods.store.get(found.pod.partition("/")[::2])
        if pod is None or not waits_for_unread_claims(pod, self._scheduler, informers):
            return found
        finding = Finding(UNREAD_CLAIMS, "give the pod to kube-scheduler, or upgrade the cluster")
        return Diagnosis(found.pod, "waiting", Because("claim"), finding=finding)

    async def _dump(self, request: Request, caller: Caller) -> Response:
        await caller.require_path("/configz")
        scheduler = self._scheduler
        only_header = request.query.get("only") == ["header"]
        kinds = scheduler.recorded_kinds
        server = self._process.unserved_version
        await caller.require("list", () if only_header else (POD, NODE, *kinds.values()))

        def steps() -> Generator[None, None, Response]:
            if only_header:
                header = header_of(scheduler, self._minor, scheduler.now_s, server=server)
                return Response(LineEncoder().encode(header), content_type=JSON, headers=NO_SNIFFING)
            if scheduler.recorded_kinds != kinds:
                return status_response(503, "the configuration has changed since the rights were checked; ask again")
            body = yield from dump_steps(scheduler, self._minor, server)
            return Response(body, content_type="application/zstd", headers=NO_SNIFFING)

        return await self._budget.run(steps(), _DUMP_PATIENCE_S)


def explanation_steps(
    scheduler: Scheduler, find_pod: Callable[[], Pod | None], viewer: Viewer, *, with_remedies: bool
) -> Generator[None, None, Diagnosis | None]:
    """Diagnose a pod, and yield wherever scheduling may go on.

    Returns None if the pod is gone. The document itself is built in one step, so it shows one moment.

    If the pod or its message changes during the search for remedies, the query restarts. The caller limits the time.
    """
    dry_runs = scheduler.dry_runs()
    dry_runs.progress = progress = Progress((), {})
    while pod := find_pod():
        placed = dry_runs.cluster.placed(pod.uid)
        if (placed.info if placed else dry_runs.info(pod)).is_large:  # its dry runs and messages would take up to 0.5 s
            return diagnose_untried(dry_runs, pod, viewer)
        try:
            before = _diagnose(dry_runs, pod, viewer)
            if CUT_SHORT in progress.kept:
                return with_limits(before, _CUT_SHORT)
            if placed:
                return with_ineffective_rule(before, BoundPod(dry_runs, placed.info.pod, viewer, before))
            if (
                not with_remedies
                or before.state != "waiting"
                or not before.nodes
                or before.because.kind == "preemption"
            ):
                return before
            from berth.tools.remedies.in_leader_search import own_remedies  # noqa: PLC0415 - see the module's docstring

            remedies, searched = yield from own_remedies(dry_runs, pod, sees_nodes=viewer.sees_nodes)
            if find_pod() is pod:
                after = _diagnose(dry_runs, pod, viewer)
                if (after.state, after.message) == (before.state, before.message):
                    return diagnosis.with_remedies(after, remedies, searched)
            yield
        except Unfinished as unfinished:
            yield from unfinished.steps
    return None


def _diagnose(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> Diagnosis:
    found = diagnose(dry_runs, pod, viewer=viewer, turns=queue_order_in_leader(dry_runs) or ())
    return with_preemption_refusal(found, pod, dry_runs, viewer)


def dump_steps(scheduler: Scheduler, minor: str, server: str = "") -> Generator[None, None, bytes]:
    """Build a compressed dump, and yield after each line. The dump shows the moment of the first step."""
    encoder = LineEncoder()
    frames = list[bytes]()
    text = bytearray()
    for line in capture(scheduler, minor, scheduler.now_s, server=server):
        if len(text) >= _FRAME_BYTES:
            frames.append(compress(bytes(text)))
            text.clear()
        text += encoder.encode(line)
        yield
    return b"".join([*frames, compress(bytes(text))])
