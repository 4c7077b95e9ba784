"""List, watch, resume and relist, against scripted answers over real HTTP."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from testkit.builders.kube import RecordingHandler, SkippedTime, Thing, a_bookmark, a_line, a_list, a_thing, until
from testkit.fakes.http_api import Answer, FakeServer, keeper_for, status_answer, status_body

from berth.kube import reflector as reflector_module
from berth.kube.errors import GoneError, KubeError
from berth.kube.freshness import Freshness
from berth.kube.list_watch_json import LineSplitter, early_token
from berth.kube.reflector import ListWatch, Reflector
from berth.kube.session import ApiSession

PATH = "/apis/test/v1/things"
STAY = Answer(chunks=[], stay=True)


class ReflectorDriver:
    """A reflector at work on a fake server."""

    def __init__(
        self, server: FakeServer, reflector: Reflector[Thing], handler: RecordingHandler, time: SkippedTime
    ) -> None:
        self.server = server
        self.reflector = reflector
        self.calls = handler.calls
        self.time = time
        self.left_out: list[tuple[str, str]] = []
        self.problems: list[tuple[str, KubeError]] = []

    def watches(self) -> list[str]:
        """The resourceVersion that each watch started from."""
        return [
            seen.query["resourceVersion"] for seen in self.server.asked("GET", PATH) if seen.query.get("watch") == "1"
        ]

    def lists(self) -> int:
        return sum("watch" not in seen.query for seen in self.server.asked("GET", PATH)) - self.dry_runs()

    def dry_runs(self) -> int:
        """The number of requests for the server's newest version."""
        return sum(seen.query == {"limit": "1"} for seen in self.server.asked("GET", PATH)) if self.server.newest else 0

    def names(self) -> dict[str, str]:
        return {key[1]: thing.metadata.resource_version for key, thing in self.reflector.store.items()}


@asynccontextmanager
async def scene(
    *answers: Answer, page_limit: int = 500, handler: RecordingHandler | None = None, **options: Any
) -> AsyncIterator[ReflectorDriver]:
    """Run a reflector against these answers, in this order."""
    server = FakeServer()
    handler = handler or RecordingHandler()
    time = SkippedTime()
    server.newest = "1000" if page_limit > 1 else ""
    server.on("GET", PATH, *answers)
    async with server.running(), ApiSession(keeper_for(server.url)) as session:
        resource = ListWatch(path=PATH, kind=Thing, **options)
        reflector = Reflector(session, resource, handler, clock=time.clock, page_limit=page_limit)
        it = ReflectorDriver(server, reflector, handler, time)
        reflector._on_left_out = lambda _, name, error: it.left_out.append((name, str(error)))
        reflector._on_problem = lambda what, error: it.problems.append((what, error))
        task = asyncio.create_task(reflector.run())
        try:
            yield it
            assert not task.done(), "a reflector never gives up"
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)


async def test_a_first_list_is_delivered_and_then_it_has_synced() -> None:
    async with scene(Answer(body=a_list(a_thing("a"), a_thing("b"), version=7)), STAY) as it:
        assert not it.reflector._synced.is_set()
        await it.reflector.wait_synced()
        assert it.calls == [("updated", "a", "1"), ("updated", "b", "1")]
        await until(lambda: it.watches() == ["7"])


async def test_pages_are_read_to_the_end_before_it_has_synced() -> None:
    pages = Answer(body=a_list(a_thing("a"), version=7, next_page="t+1")), Answer(body=a_list(a_thing("b"), version=7))
    async with scene(*pages, STAY, page_limit=1) as it:
        await it.reflector.wait_synced()
        first, second = it.server.asked("GET", PATH)[:2]
        assert (first.query, second.query) == ({"limit": "1"}, {"limit": "1", "continue": "t+1"})
        assert set(it.names()) == {"a", "b"}


def as_go_writes(page: dict[str, Any]) -> Answer:
    return Answer(body=json.dumps(page, separators=(",", ":")))


@pytest.mark.parametrize(
    ("body", "token"),
    [
        (b'{"kind":"PodList","metadata":{"continue":"t"},"items":[{"metadata":{}}]}', "t"),
        (b'{"metadata":{"resourceVersion":"7"},"items":[]}', ""),
        (b'{"apiVersion":"x/v1","items":[{"metadata":{"continue":"no"},"items":[]}],"metadata":{"continue":"t"}}', ""),
        (b'{"items":[{"metadata":{"continue":"no"},"items":[]}],"metadata":{"continue":"t"}}', ""),
        (b"<html>", ""),
    ],
)
def test_a_token_is_read_early_only_if_it_stands_before_the_items(body: bytes, token: str) -> None:
    assert early_token(body) == token


@pytest.mark.parametrize("status", [410, 500])
async def test_an_early_request_that_fails_leads_to_a_new_list(status: int) -> None:
    first = as_go_writes(a_list(a_thing("a"), version=7, next_page="t"))
    again = as_go_writes(a_list(a_thing("b"), version=9))
    async with scene(first, Answer(status=status), again, STAY) as it:
        await it.reflector.wait_synced()
        assert it.names() == {"b": "1"}
        await until(lambda: it.watches() == ["9"])


REPEATED = {
    "a 429 with Retry-After": (status_answer(429, "TooManyRequests", Retry_After="17"), 17.0),
    "a 429 without a time": (status_answer(429), 1.0),
    "a 503 with Retry-After": (status_answer(503, Retry_After="3"), 3.0),
    "a page that was cut": (Answer(chunks=[b"{"], cut=True), 0.1),
}


@pytest.mark.parametrize(("refusal", "wait_s"), REPEATED.values(), ids=REPEATED.keys())
async def test_a_refused_page_is_asked_for_again(refusal: Answer, wait_s: float) -> None:
    first = as_go_writes(a_list(a_thing("a"), version=7, next_page="t"))
    last = as_go_writes(a_list(a_thing("b"), version=7))
    async with scene(first, refusal, refusal, last, STAY) as it:
        await it.reflector.wait_synced()
        assert [each.query.get("continue") for each in it.server.asked("GET", PATH)[:4]] == [None, "t", "t", "t"]
        assert (set(it.names()), it.time.slept_s, len(it.problems)) == ({"a", "b"}, [wait_s] * 2, 2)


async def test_a_list_in_one_piece_that_is_refused_does_not_go_back_to_pages() -> None:
    first = Answer(body=a_list(a_thing("a"), next_page="t"))
    whole = Answer(body=a_list(a_thing("b"), version=9))
    async with scene(first, status_answer(410, "Expired"), status_answer(429), whole, STAY) as it:
        await it.reflector.wait_synced()
        assert [each.query for each in it.server.asked("GET", PATH)[2:4]] == [{}, {}]


async def test_selectors_go_with_lists_and_watches() -> None:
    selector = "status.phase!=Succeeded,status.phase!=Failed"
    async with scene(Answer(body=a_list()), STAY, field_selector=selector) as it:
        await until(lambda: len(it.server.seen) == 2)
        assert [seen.query["fieldSelector"] for seen in it.server.seen] == [selector, selector]
        assert it.server.seen[1].query["allowWatchBookmarks"] == "true"


async def test_watch_events_become_updates_and_deletes() -> None:
    lines = [
        a_line("ADDED", a_thing("b", version=2)),
        a_line("MODIFIED", a_thing("a", version=3)),
        a_line("DELETED", a_thing("b", version=4)),
    ]
    async with scene(Answer(body=a_list(a_thing("a"))), Answer(chunks=lines, stay=True)) as it:
        await until(lambda: len(it.calls) == 4)
        assert it.calls[1:] == [("updated", "b", "2"), ("updated", "a", "3"), ("deleted", "b", "4")]
        assert it.names() == {"a": "3"}


async def test_a_cut_watch_resumes_from_the_last_event_without_a_list() -> None:
    line = a_line("ADDED", a_thing("a", version=5))
    async with scene(Answer(body=a_list()), Answer(chunks=[line], cut=True), STAY) as it:
        await until(lambda: it.watches() == ["1", "5"])
        assert it.lists() == 1


async def test_a_watch_that_falls_silent_is_resumed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Freshness, "watch_timeout_s", lambda *_: 3)
    monkeypatch.setattr(reflector_module, "_LATE_S", -2.95)  # this leaves 50 ms
    silent = Answer(chunks=[a_line("ADDED", a_thing("b", version=2))], stay=True)
    async with scene(Answer(body=a_list(version=1)), silent, STAY) as it:
        await until(lambda: len(it.watches()) >= 3)
        assert it.watches()[:3] == ["1", "2", "2"]
        assert it.lists() == 1


async def test_a_line_cut_in_the_middle_is_asked_for_again() -> None:
    line = a_line("ADDED", a_thing("a", version=5))
    async with scene(
        Answer(body=a_list()),
        Answer(chunks=[line[:20]], cut=True),
        Answer(chunks=[line[:9], line[9:30], line[30:]], stay=True),
    ) as it:
        await until(lambda: it.names() == {"a": "5"})
        assert it.watches() == ["1", "1"]
        assert it.left_out == []


async def test_bookmarks_move_the_place_to_resume_from() -> None:
    async with scene(Answer(body=a_list()), Answer(chunks=[a_bookmark(40)], cut=True), STAY) as it:
        await until(lambda: it.watches() == ["1", "40"])
        assert it.calls == []


async def test_a_bookmark_from_before_our_position_means_a_new_list() -> None:
    async with scene(
        Answer(body=a_list(version=50)),
        Answer(chunks=[a_bookmark(40)], stay=True),
        Answer(body=a_list(version=40)),
        STAY,
    ) as it:
        await until(lambda: it.watches() == ["50", "40"])
        assert it.lists() == 2


GONE = {
    "as the answer to the watch": status_answer(410, "Expired"),
    "as an ERROR event": Answer(chunks=[a_line("ERROR", status_body(410, "Expired"))], stay=True),
    "as an ERROR event with only a reason": Answer(chunks=[a_line("ERROR", status_body(0, "Expired"))], stay=True),
}


@pytest.mark.parametrize("gone", GONE.values(), ids=GONE.keys())
async def test_after_410_only_the_difference_is_delivered(gone: Answer) -> None:
    before = a_list(a_thing("same"), a_thing("new-version"), a_thing("gone"), a_thing("recreated"))
    after = a_list(
        a_thing("same"),
        a_thing("new-version", version=8),
        a_thing("recreated", version=9, uid="another"),
        a_thing("new", version=7),
        version=10,
    )
    async with scene(Answer(body=before), gone, Answer(body=after), STAY) as it:
        await until(lambda: it.watches()[-1:] == ["10"])
        assert it.calls[4:] == [
            ("updated", "new-version", "8"),
            ("deleted", "recreated", "1"),
            ("updated", "recreated", "9"),
            ("updated", "new", "7"),
            ("deleted", "gone", "1"),
        ]
        assert it.problems == []


async def test_a_410_is_no_problem_if_a_watch_has_worked_since_the_last() -> None:
    works_and_expires = Answer(chunks=[a_bookmark(7)]), status_answer(410, "Expired")
    async with scene(*[Answer(body=a_list()), *works_and_expires] * 2, Answer(body=a_list()), STAY) as it:
        await until(lambda: it.lists() == 3)
        assert it.problems == []


async def test_pages_that_expire_are_read_again_in_one_piece() -> None:
    async with scene(
        Answer(body=a_list(a_thing("a"), a_thing("left"), next_page="t")),
        status_answer(410, "Expired"),
        Answer(body=a_list(a_thing("a"), a_thing("b"), version=9)),
        STAY,
        page_limit=1,
    ) as it:
        await it.reflector.wait_synced()
        assert it.server.asked("GET", PATH)[2].query == {}
        assert it.names() == {"a": "1", "b": "1"}
        assert ("deleted", "left", "1") in it.calls


async def test_a_malformed_event_is_reported_and_the_stream_goes_on() -> None:
    lines = [
        b"{no json\n",
        a_line("MODIFIED", a_thing("a", version=2, size="large")),
        a_line("ADDED", a_thing("b", version=3)),
        a_line("SPOKEN", a_thing("b", version=4)),
    ]
    async with scene(Answer(body=a_list(a_thing("a"))), Answer(chunks=lines, cut=True), STAY) as it:
        await until(lambda: it.watches() == ["1", "4"])
        assert len(it.left_out) == 3
        assert it.names() == {"a": "1", "b": "3"}


async def test_a_deletion_whose_object_is_malformed_still_deletes() -> None:
    line = a_line("DELETED", a_thing("a", version=2, size="large"))
    async with scene(Answer(body=a_list(a_thing("a"))), Answer(chunks=[line], stay=True)) as it:
        await until(lambda: it.calls[-1:] == [("deleted", "a", "1")])
        assert it.names() == {}


async def test_a_malformed_object_in_a_list_is_left_out_or_keeps_its_last_state() -> None:
    after = a_list(a_thing("known", version=5, size="large"), a_thing("b", version=6), a_thing("c", size={}), version=9)
    async with scene(
        Answer(body=a_list(a_thing("known"))), status_answer(410, "Expired"), Answer(body=after), STAY
    ) as it:
        await until(lambda: it.watches()[-1:] == ["9"])
        assert it.names() == {"known": "1", "b": "6"}
        assert len(it.left_out) == 2


async def test_a_replayed_event_is_no_update() -> None:
    lines = [a_line("ADDED", a_thing("a")), a_line("MODIFIED", a_thing("a", version=1)), a_bookmark(3)]
    async with scene(Answer(body=a_list(a_thing("a"))), Answer(chunks=lines, cut=True), STAY) as it:
        await until(lambda: it.watches() == ["1", "3"])
        assert it.calls == [("updated", "a", "1")]


async def test_a_late_deletion_of_an_earlier_object_of_the_same_name_is_ignored() -> None:
    lines = [a_line("DELETED", a_thing("a", version=2, uid="earlier")), a_bookmark(3)]
    async with scene(Answer(body=a_list(a_thing("a"))), Answer(chunks=lines, cut=True), STAY) as it:
        await until(lambda: it.watches() == ["1", "3"])
        assert it.names() == {"a": "1"}


async def test_a_server_that_starts_slowly_is_asked_until_it_lists() -> None:
    async with scene(
        status_answer(503, "ServiceUnavailable"),
        Answer(drop=True),
        Answer(drop=True),  # libcurl repeats a read once if a kept connection breaks
        Answer(body="<html>"),
        Answer(body=a_list()),
        STAY,
    ) as it:
        await it.reflector.wait_synced()
        assert it.time.slept_s == [0.4, 0.1, 0.2]
        assert len(it.problems) == 3


async def test_retry_after_is_honoured() -> None:
    async with scene(status_answer(429, "TooManyRequests", Retry_After="17"), Answer(body=a_list()), STAY) as it:
        await it.reflector.wait_synced()
        assert it.time.slept_s == [17.0]


INITIALIZING = status_answer(429, "TooManyRequests", "storage is (re)initializing", Retry_After="20")
BUSY = status_answer(429, "TooManyRequests", "please try again later", Retry_After="20")
LISTED = Answer(body=a_list())
WATCHED = Answer(chunks=[a_bookmark(7)])
FILLED_CACHES = {
    "a list waits in silence": ([INITIALIZING, INITIALIZING, LISTED], []),
    "so does a watch": ([LISTED, INITIALIZING, INITIALIZING], []),
    "a long wait is a problem": ([LISTED, *[INITIALIZING] * 3], ["watch"]),
    "a list that works does not restart the time": ([INITIALIZING, LISTED, INITIALIZING, INITIALIZING], ["watch"]),
    "a watch that works does": ([LISTED, INITIALIZING, INITIALIZING, WATCHED, INITIALIZING], []),
    "any other 429 is a problem at once": ([BUSY, LISTED, BUSY], ["list", "watch"]),
}


@pytest.mark.parametrize(("answers", "want"), FILLED_CACHES.values(), ids=FILLED_CACHES.keys())
async def test_a_server_that_fills_its_cache_is_a_problem_only_if_that_takes_long(answers, want):
    async with scene(*answers, Answer(chunks=[a_line("ADDED", a_thing("a", version=9))], stay=True)) as it:
        await until(it.names)
        assert [what for what, _ in it.problems] == [f"{verb} {PATH}" for verb in want]


@pytest.mark.parametrize("cut", [False, True], ids=["properly", "by a cut"])
async def test_a_server_that_ends_every_watch_at_once_is_not_hammered(cut: bool) -> None:
    ended = Answer(chunks=[], cut=cut)
    async with scene(Answer(body=a_list()), *[ended] * 6, STAY) as it:
        await until(lambda: len(it.watches()) == 7)
        assert it.time.slept_s == [0.1, 0.2, 0.4, 0.8, 1.0, 1.0]


async def test_lists_that_work_do_not_end_the_backoff_while_every_watch_is_refused() -> None:
    gone = status_answer(410, "Expired")
    listed = Answer(body=a_list())
    async with scene(listed, gone, listed, gone, listed, gone, listed, STAY) as it:
        await until(lambda: len(it.watches()) == 4)
        assert it.time.slept_s == [0.4, 0.8]
        assert [type(error) for _, error in it.problems] == [GoneError] * 2


async def test_a_server_that_forgot_while_it_was_away_is_listed_soon_after_it_is_back() -> None:
    gone = status_answer(410, "Expired")
    away = status_answer(503, "ServiceUnavailable")
    listed = Answer(body=a_list())
    async with scene(listed, away, away, away, gone, listed, gone, listed, STAY) as it:
        await until(lambda: len(it.watches()) == 6)
        assert it.time.slept_s == [0.1, 0.2, 0.4, 0.4]


REFUSALS = {
    "a server error keeps the position": (status_answer(500, "InternalError"), 1),
    "a missing right keeps the position": (status_answer(403, "Forbidden"), 1),
    "a resourceVersion that is invalid does not": (status_answer(400, "BadRequest"), 2),
}


@pytest.mark.parametrize(("refusal", "want_lists"), REFUSALS.values(), ids=REFUSALS.keys())
async def test_the_position_after_a_refused_watch(refusal: Answer, want_lists: int) -> None:
    listed = Answer(body=a_list())
    rest = [STAY] if want_lists == 1 else [listed, STAY]
    async with scene(listed, refusal, *rest) as it:
        await until(lambda: len(it.watches()) == 2)
        assert it.lists() == want_lists


async def test_a_line_longer_than_any_buffer_arrives_whole() -> None:
    thing = a_thing("a", version=2)
    thing["padding"] = "x" * 5_000_000
    async with scene(Answer(body=a_list()), Answer(chunks=[a_line("ADDED", thing)], stay=True)) as it:
        await until(lambda: it.names() == {"a": "2"})


ENDS = {
    "a connection that broke": Answer(chunks=[a_bookmark(40)], cut=True),
    "a watch that ended before its time": Answer(chunks=[a_bookmark(40)]),
}


@pytest.mark.parametrize("end", ENDS.values(), ids=ENDS)
async def test_a_server_restored_from_an_older_snapshot_is_listed_again_after(end: Answer) -> None:
    before = a_list(a_thing("lost"), a_thing("b"), version=30)
    after = a_list(a_thing("b"), a_thing("c"), version=20)
    async with scene(Answer(body=before), end, Answer(body=after), STAY) as it:
        it.server.newest = "20"
        await until(lambda: it.watches() == ["30", "20"])
        assert it.names().keys() == {"b", "c"}
        assert it.dry_runs() == 1
        assert "lies before 40" in str(it.problems[-1][1])


async def test_a_server_that_lost_nothing_is_asked_once_and_not_listed_again() -> None:
    cut = Answer(chunks=[a_bookmark(40)], cut=True)
    async with scene(Answer(body=a_list(version=30)), cut, STAY) as it:
        await until(lambda: it.watches() == ["30", "40"])
        assert (it.lists(), it.dry_runs()) == (1, 1)


@pytest.mark.parametrize("newest", ["opaque", "v2", "0x10"])
async def test_versions_that_are_no_numbers_are_not_compared(newest: str) -> None:
    async with scene(Answer(body=a_list(version=30)), Answer(chunks=[a_bookmark(40)], cut=True), STAY) as it:
        it.server.newest = newest
        await until(lambda: it.watches() == ["30", "40"])
        assert it.lists() == 1


ODD = {
    "half of a surrogate pair": r'{"x": "\ud800"}',
    "many levels": "[" * 5000 + "]" * 5000,
    "a number beyond any type": "1e999",
    "null": "null",
}


@pytest.mark.parametrize("size", ODD.values(), ids=ODD)
async def test_one_odd_object_costs_no_other_object_of_a_list(size: str) -> None:
    """The API server stores some fields exactly as users wrote them, so such values occur."""
    body = json.dumps(a_list(a_thing("a"), a_thing("odd", size="ODD"), a_thing("b"))).replace('"ODD"', size)
    async with scene(Answer(body=body), STAY) as it:
        await it.reflector.wait_synced()
        assert {"a", "b"} <= it.names().keys()
        assert len(it.names()) + len(it.left_out) == 3
        assert all(name == "ns/odd" for name, _ in it.left_out)


@pytest.mark.parametrize("size", ODD.values(), ids=ODD)
async def test_one_odd_object_costs_no_other_event(size: str) -> None:
    lines = [a_line("ADDED", a_thing("odd", version=2, size="ODD")).replace(b'"ODD"', size.encode())]
    lines.append(a_line("ADDED", a_thing("b", version=3)))
    async with scene(Answer(body=a_list()), Answer(chunks=lines, stay=True)) as it:
        await until(lambda: "b" in it.names())
        assert len(it.names()) + len(it.left_out) == 2


async def test_a_list_may_be_null_and_so_may_what_has_a_zero_value() -> None:
    nothing = {**a_list(), "items": None}
    line = a_line("ADDED", a_thing("a", version=2, size=None))
    async with scene(Answer(body=nothing), Answer(chunks=[line], stay=True)) as it:
        await until(lambda: it.names() == {"a": "2"})
        assert it.reflector.store["ns", "a"].size == 0
        assert it.left_out == []


async def test_an_exception_from_a_handler_costs_one_event_of_one_object() -> None:
    class Broken(RecordingHandler):
        def updated(self, obj: Thing) -> None:
            self.fail(obj)
            super().updated(obj)

        def deleted(self, obj: Thing) -> None:
            self.fail(obj)
            super().deleted(obj)

        def fail(self, obj: Thing) -> None:
            if obj.metadata.name == "a" and obj.size:
                raise RuntimeError(f"no room for size {obj.size}")

    lines = [
        a_line("MODIFIED", a_thing("a", version=2, size=2)),
        a_line("MODIFIED", a_thing("a", version=3)),
        a_line("DELETED", a_thing("a", version=4, size=4)),
        a_line("ADDED", a_thing("a", version=5, uid="later")),
    ]
    broken = Broken()
    async with scene(
        Answer(body=a_list(a_thing("a", size=1), a_thing("b"))), Answer(chunks=lines, stay=True), handler=broken
    ) as it:
        await until(lambda: it.names() == {"a": "5", "b": "1"})
        assert it.left_out == [("ns/a", f"no room for size {size}") for size in (1, 2, 4)]
        assert broken.calls == [("updated", "b", "1"), ("updated", "a", "3"), ("updated", "a", "5")]


@pytest.mark.parametrize("size", [1, 2, 3, 5, 100])
def test_lines_survive_any_chunking(size: int) -> None:
    text = b"one\n\ntwo and a half\nthree\nunfinished"
    splitter = LineSplitter()
    lines = [line for at in range(0, len(text), size) for line in splitter.feed(text[at : at + size])]
    assert lines == [b"one", b"two and a half", b"three"]
