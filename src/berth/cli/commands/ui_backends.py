"""The answers of `berth ui`: from a copy of the cluster, or from the leader. Each request has its own thread."""

import asyncio
import math
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Mapping
from functools import cache, partial
from threading import Lock
from typing import Any, Final
from urllib.parse import urlencode

import msgspec
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.cli.flags.shared_flags import add_scheduler_options
from berth.cli.terminal.command_name import typed
from berth.tools.answers.copy_loading import answers_on
from berth.tools.answers.html_output import page_state
from berth.tools.answers.leader_answers import explain_live
from berth.tools.answers.leader_query import ask_leader
from berth.tools.answers.page_answers import answer_in_copy
from berth.tools.answers.pod_arguments import one_pod
from berth.tools.answers.pod_names import Named
from berth.tools.copies.options import LIVE, CopyOptions
from berth.tools.copies.reading import read_sources
from berth.tools.explain.document import Explanation
from berth.tools.remedies.search import SearchOptions
from berth.tools.sources.leader import Leader, NoLeaderError
from berth.tools.ui.documents import PageState, PodAnswer, pod_answer
from berth.tools.ui.pod_search import best_matches
from berth.tools.ui.waiting_list import FITS

_SHORTEST_PAUSE_S: Final = 10.0  # between two reads of a live cluster, which list all its objects
_PAUSE_PER_READ: Final = 20  # times the duration of a read, so that the API server is busy with it 5 % of the time
_ANSWER_OR_NULL: Final[Any] = PodAnswer | None  # mypy takes no union for a `type[T]`


class CopySite:
    """Answers the page from a copy of the cluster. Files are read once, and a live cluster again and again."""

    def __init__(self, options: CopyOptions, search: SearchOptions, simulate_command: str, remark: str = "") -> None:
        self._options = options
        self._search = search
        self._simulate_command = simulate_command
        self._remark = remark
        self._lock = Lock()
        self._took_s = math.inf  # the duration of the last read
        self._read()

    def _read(self) -> None:
        began_s = time.monotonic()
        began_wall_s = time.time()
        options = self._options
        is_live = options.sources == (LIVE,)
        answers = answers_on(options.rules, read_sources(options, with_metrics=True), self._search)
        source = answers.source if answers.world.source.lacks_leader else answers.source + self._remark
        state = replace(page_state(answers), source=source)
        if not is_live and any(each.kind == FITS for each in state.causes):
            state = replace(state, simulate_command=self._simulate_command)
        took_s = time.monotonic() - began_s
        period_s = _SHORTEST_PAUSE_S + _PAUSE_PER_READ * min(took_s, self._took_s)  # one stall must not slow the page
        self._took_s = took_s
        cluster = options.connection.cluster_name
        self._state = replace(state, cluster=cluster, is_live=is_live, renewed_at_age_s=period_s + took_s)
        self._read_at_s = began_wall_s  # by the wall clock, which also runs while a laptop sleeps
        self._answers = answers
        self._with_remedies = cache(answers.about_one)
        self._keys = ["{namespace}/{name}".format_map(each["metadata"]) for each in answers.world.all("Pod")]
        self._due_s = began_s + period_s

    def answer(self, path: str, query: Mapping[str, str]) -> object:
        """Answer one request of the page. Raises `InputError`, `ConfigError` and `KubeError`."""
        if path == "find":
            return best_matches(query.get("text", ""), self._keys)
        with self._lock:
            if path == "state":
                return self._state_since(query.get("since", ""))
            return answer_in_copy(self._answers.world, query.get("key", ""), partial(self._explained, path))

    def _explained(self, path: str, pod: Pod) -> Explanation:
        named = _named(pod.key)
        one_pod(self._answers.world, named)  # raises for a placeholder
        return self._with_remedies(named) if path == "repairs" else self._answers.explained(pod)

    def _state_since(self, frame: str) -> PageState:
        if self._state.is_live and time.monotonic() >= self._due_s:
            self._read()
        state = replace(self._state, age_s=max(0.0, time.time() - self._read_at_s))
        return replace(state, is_whole=False, rows={}) if frame == str(state.frame) else state


class LeaderSite:
    """Passes requests to the leader in the user's name. Remedies are searched here, on a copy.

    Raises:
        NoLeaderError: the leader does not show its page to the caller.
    """

    def __init__(self, options: CopyOptions, search: SearchOptions) -> None:
        self._options = options
        self._search = search
        self._one_copy = Lock()
        self._server = ""
        self._leader: Leader | None = None
        asyncio.run(self._read("node", list[object]))

    def answer(self, path: str, query: Mapping[str, str]) -> object:
        """Answer one request of the page with JSON from the leader. The page's files never come from the leader."""
        options = self._options
        if path == "state":
            state = asyncio.run(self._read(f"state?{urlencode(query)}", PageState))
            return replace(state, cluster=options.connection.cluster_name, source=f"{self._server}; {state.source}")
        if path != "repairs":
            return asyncio.run(self._read(f"{path}?{urlencode(query)}", msgspec.Raw))
        named = _named(query.get("key", ""))
        with self._one_copy:
            told = asyncio.run(self._read(f"pod?{urlencode(query)}", _ANSWER_OR_NULL))
            if told is None:
                return None
            reply = ask_leader(options, named)
            found = explain_live(
                options, named, reply, lambda each: answers_on(options.rules, each, self._search).diagnosis_of(named)
            )
            return pod_answer(found, told.use)

    async def _read[T](self, path: str, document: type[T]) -> T:
        async with self._options.connection.session() as session:
            self._server = session.server
            leader = self._leader = self._leader or await self._options.leader.find(session)
            try:
                return await replace(leader, session=session).read(f"/ui/{path}", document)
            except NoLeaderError:
                self._leader = None  # another replica may lead now
                raise


def simulate_command(args: Namespace) -> str:
    """Return the command that schedules the same sources by the same rules, and saves the page. It has no secret."""
    rules = ArgumentParser()
    add_scheduler_options(rules)
    flags = []
    for name in ("kubeconfig", "context", "namespace", "at", "seed", *vars(rules.parse_args([]))):
        flag = f"--{name.replace('_', '-')}"
        value = getattr(args, name)
        if value is True:
            flags.append(flag)
        elif value:
            flags += (f"{flag}={each}" for each in (value if isinstance(value, list) else [value]))
    return f"{typed('simulate', *args.sources, *flags, '-o', 'html')} > simulation.html"


def _named(key: str) -> Named:
    return Named("Pod", *key.partition("/")[::2])
