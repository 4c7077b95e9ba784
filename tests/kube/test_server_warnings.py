"""Each distinct `Warning` header is logged once."""

import pytest
from testkit.fakes.http_api import Answer, FakeServer, keeper_for

from berth.kube import server_warnings
from berth.kube.server_warnings import ServerWarnings
from berth.kube.session import ApiSession


def texts(caplog):
    return [each.removeprefix("the API server warns: ") for each in caplog.messages]


async def test_the_warnings_of_requests_and_streams_are_logged_once(caplog):
    server = FakeServer()
    server.on("POST", "/x", *(Answer(headers={"Warning": f'299 - "{text}"'}) for text in ("one", "one", "two")))
    server.on("GET", "/x", Answer(chunks=[b"\n"], headers={"Warning": '299 - "three"'}))
    async with server.running(), ApiSession(keeper_for(server.url)) as session:
        for _ in range(4):
            await session.request("POST", "/x", b"{}")
        async with session.stream("/x", idle_timeout_s=60) as chunks:
            assert [chunk async for chunk in chunks] == [b"\n"]
    assert texts(caplog) == ["one", "two", "three"]


HEADERS = {
    "as over HTTP/2": ([b'warning: 299 - "a"\r\n', b'warning: 299 - "b"\r\n'], ["a", "b"]),
    "with quotes": ([b'Warning: 299 - "policy \\"p\\": a\\\\b"\r\n'], ['policy "p": a\\b']),
    "with control characters": ([b'Warning: 299 - "a\x1b[2J\xff"\r\n'], ["a [2J\ufffd"]),
    "very long": ([b'Warning: 299 - "%b"\r\n' % (b"x" * 5000)], ["x" * 1024]),
    "of a cache": ([b'Warning: 110 - "Response is Stale"\r\n'], []),
    "another header": ([b'X-Warning: 299 - "a"\r\n'], []),
}


@pytest.mark.parametrize(("lines", "want"), HEADERS.values(), ids=HEADERS)
def test_the_text_of_a_warning(lines, want, caplog):
    ServerWarnings().take([b"HTTP/2 201\r\n", *lines, b"\r\n"])
    assert texts(caplog) == want


def test_endless_distinct_warnings_use_bounded_memory_and_do_not_repeat_a_frequent_one(monkeypatch, caplog):
    monkeypatch.setattr(server_warnings, "_REMEMBERED", 3)
    warnings = ServerWarnings()
    for number in range(10):
        warnings.take([b'warning: 299 - "always"\r\n', b'warning: 299 - "pod %d"\r\n' % number])
    assert (texts(caplog).count("always"), len(texts(caplog)), len(warnings._logged)) == (1, 11, 3)
