"""The pages below ``/ui/``. Nothing is calculated unless a browser asks."""

import asyncio
from collections import deque
from collections.abc import Callable, Generator
from functools import partial
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.gpu_count import GpuCount
from berth.core.scheduler import Scheduler
from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.process.runtime.process import Process
from berth.process.runtime.recent_decisions import RecentDecisions
from berth.process.runtime.serving.messages import JSON, Request, Response
from berth.process.runtime.serving.server import status_response
from berth.process.runtime.serving.time_budget import TimeBudget
from berth.tools.explain.batch.network_facts import rack_level
from berth.tools.explain.batch.queues import describe_queues, queue_order_in_leader
from berth.tools.explain.document import Explanation
from berth.tools.simulate.fragmentation import pods_on
from berth.tools.ui.documents import PageState, pod_answer, pod_use, workload_key
from berth.tools.ui.leader_jobs import jobs_in_leader, names_in_leader
from berth.tools.ui.node_rows import NodeRows, set_aside
from berth.tools.ui.page_files import FILES, HEADERS
from berth.tools.ui.pod_search import best_matches
from berth.tools.ui.waiting_list import WaitingList

Explainer = Callable[[Callable[[], Pod | None], bool], Generator[None, None, Explanation | None]]
"""Takes the function that finds the pod, and True for a search for remedies."""

_SHARE: Final = 0.005  # of the scheduler's time, for new frames
_SHORTEST_FRAME_S: Final = 0.9  # so that a page that asks each second gets a new frame each time
_LONGEST_FRAME_S: Final = 10.0  # the page of a huge cluster must still look alive
_KNOWN_FRAMES: Final = 16  # a viewer that is further behind gets the whole state; each frame may keep an answer
_PODS_PER_STEP: Final = 2000  # a search by name lets scheduling go on after this many


class Frames:
    """The snapshots of the cluster that the web page shows.

    All viewers share them. After a costly snapshot, the next one comes later.

    A frame's number is its time in milliseconds. So the frames of another leader are unknown, and get the whole state.
    """

    def __init__(self, scheduler: Scheduler, decisions: RecentDecisions, source: str, clock: Clock) -> None:
        self._scheduler = scheduler
        self._decisions = decisions
        self._source = source
        self._clock = clock
        self._nodes = NodeRows(scheduler.dry_runs().cluster.table)
        self._waiting = WaitingList()
        self._state: PageState | None = None
        self._due_s = 0.0
        self._current_at_s = 0.0  # the last time at which the frame's data was known to be current
        self._frames = deque([0], maxlen=_KNOWN_FRAMES)
        self._bodies = dict[int, bytes]()

    def since(self, frame: str, gpus: GpuCount | None = None, behind_s: float = 0.0) -> Generator[None, None, bytes]:
        """Return an encoded `PageState` with the changes since *frame*. Run only one of these generators at a time.

        *behind_s* is the time for which the cache has not followed the API server.
        """
        if self._state is None or self._clock.monotonic() >= self._due_s:
            current_at_s = self._clock.monotonic() - behind_s
            self._state = yield from self._paced(self._look(gpus))
            self._current_at_s = current_at_s
            self._frames.append(self._state.frame)
            self._bodies.clear()
        age_s = int(self._clock.monotonic() - self._current_at_s)  # in whole seconds, so that viewers share the bodies
        if age_s != self._state.age_s:
            self._state = replace(self._state, age_s=age_s)
            self._bodies.clear()
        known = next((each for each in self._frames if str(each) == frame), 0)
        if known not in self._bodies:
            state = replace(self._state, is_whole=not known, rows=self._nodes.after(known))
            self._bodies[known] = msgspec.json.encode(state)
        return self._bodies[known]

    def _paced(self, steps: Generator[None, None, PageState]) -> Generator[None, None, PageState]:
        cost_s = 0.0
        now = self._clock.monotonic
        while True:
            began_s = now()
            try:
                next(steps)
            except StopIteration as end:
                state: PageState = end.value
                break
            finally:
                cost_s += now() - began_s
            yield
        pause_s = cost_s / _SHARE if self._state else 0  # the first look also fills caches
        pause_s = min(max(_SHORTEST_FRAME_S, pause_s), _LONGEST_FRAME_S)
        self._due_s = now() + pause_s
        return replace(state, renewed_at_age_s=pause_s)

    def _look(self, gpus: GpuCount | None) -> Generator[None, None, PageState]:
        frame = max(self._clock.wall_ns() // 1_000_000, self._frames[-1] + 1)
        yield from self._nodes.update(frame, rack_level(self._scheduler.profiles.values()))
        dry_runs = self._scheduler.dry_runs()
        waiting = len(dry_runs.cluster.unscheduled)
        causes = yield from self._waiting.update(dry_runs, self._clock.monotonic())
        now_s = self._clock.wall_ns() / 1e9
        jobs = jobs_in_leader(dry_runs, now_s)
        yield
        return PageState(
            source=self._source,
            now_s=now_s,
            frame=frame,
            is_live=True,
            is_map=not self._nodes.has_pods,
            has_pods=self._nodes.has_pods,
            rows={},
            waiting=waiting,
            causes=causes,
            decisions=tuple(self._decisions.last),
            decided=self._decisions.count,
            queues=describe_queues(dry_runs, queue_order_in_leader(dry_runs), names_in_leader(dry_runs)),
            jobs=jobs,
            gpus=gpus,
            set_aside=set_aside(dry_runs.cluster.reservations.virtual_pods()),
        )


class UiPages:
    """Answers the requests of the web page. The caller's permission to list all nodes and pods has been checked."""

    def __init__(
        self, process: Process, decisions: RecentDecisions, minor: str, budget: TimeBudget, explainer: Explainer
    ) -> None:
        self._cluster = process.scheduler.dry_runs().cluster
        self._informers = process.informers
        self._pods = process.informers.pods
        self._budget = budget
        self._gpus = process.gpus
        self._explainer = explainer
        self._turn = asyncio.Lock()
        instead = f", because {process.unserved_version} is not served" if process.unserved_version else ""
        self._frames = Frames(process.scheduler, decisions, f"the leader; rules of {minor}{instead}", SYSTEM_CLOCK)

    async def answer(self, request: Request) -> Response:
        """Answer one request below ``/ui/``. Raises `OverBudgetError`."""
        query = {name: values[0] for name, values in request.query.items()}
        match path := request.path.removeprefix("/ui/"):
            case "state":
                await self._gpus.update()
                async with self._turn:
                    behind_s = max(self._informers.failing_for_s().values())
                    steps = self._frames.since(query.get("since", ""), self._gpus.latest, behind_s)
                    return _as_json(msgspec.Raw(await self._budget.run(steps)))
            case "pod" | "repairs":
                return await self._budget.run(self._pod(query.get("key", ""), path == "repairs"))
            case "node":
                return await self._budget.run(self._node(query.get("name", "")))
            case "find":
                return await self._budget.run(self._find(query.get("text", "")))
        if path not in FILES:
            return status_response(404, f"no page {request.path}")
        return Response(FILES[path][0], content_type=FILES[path][1], headers=HEADERS)

    def _pod(self, key: str, with_remedies: bool) -> Generator[None, None, Response]:
        find_pod = partial(self._pods.store.get, key.partition("/")[::2])
        found = yield from self._explainer(find_pod, with_remedies)
        if found is None or (pod := find_pod()) is None:
            return _as_json(None)
        return _as_json(pod_answer(found, pod_use(self._cluster, pod)))

    def _node(self, name: str) -> Generator[None, None, Response]:
        yield
        row = self._cluster.table.row_of(name)
        return _as_json([] if row is None else pods_on(self._cluster.table, row, workload_key))

    def _find(self, text: str) -> Generator[None, None, Response]:
        names = list(self._pods.store)
        found = list[str]()
        for start in range(0, len(names), _PODS_PER_STEP):
            yield
            keys = map("/".join, names[start : start + _PODS_PER_STEP])
            found = best_matches(text, [*found, *(key for key in keys if key not in self._cluster.placeholders)])
        return _as_json(found)


def _as_json(document: object) -> Response:
    return Response(msgspec.json.encode(document), content_type=JSON, headers=HEADERS)
