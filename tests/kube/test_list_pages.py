"""The pages of a list overlap, within a bound."""

import asyncio
from contextlib import asynccontextmanager
from itertools import cycle

import pytest
from testkit.fakes.virtual_time import in_virtual_time

from berth.kube.errors import TooManyRequestsError, TransportError
from berth.kube.list_pages import ListPages

PAGE_S = 1.0


def page(number, *, token_first=True):
    metadata = b'"metadata":{"continue":"%d"}' % (number + 1)
    return b'{%b,"items":[]}' % metadata if token_first else b'{"items":[],%b}' % metadata


def token_alone(_limit, token):
    return token


class EndlessList:
    """A server that sends the last byte of each page a second after the others."""

    def __init__(self, *, token_first=True, breaks_at=None):
        self.asked = []
        self.running = 0
        self._token_first = token_first
        self._breaks_at = breaks_at

    @asynccontextmanager
    async def stream(self, path, **_):
        self.asked.append(int(path or 0))
        self.running += 1
        try:
            yield self._chunks(self.asked[-1])
        finally:
            self.running -= 1

    async def _chunks(self, number):
        body = page(number, token_first=self._token_first)
        yield body[:-1]
        if number == self._breaks_at:
            raise TransportError("cut", may_be_applied=True)
        await asyncio.sleep(PAGE_S)
        yield body[-1:]


@pytest.mark.parametrize(("token_first", "rounds"), [(True, 3), (False, 6)])
@in_virtual_time
async def test_two_pages_arrive_at_once_if_the_token_stands_before_the_items(token_first, rounds):
    clock = asyncio.get_running_loop().time
    began_s = clock()
    async with ListPages(EndlessList(token_first=token_first), token_alone, 500) as pages:
        read = [await pages.next(str(number or "")) for number in range(6)]
    assert read == [page(number, token_first=token_first) for number in range(6)]
    assert clock() - began_s == pytest.approx(rounds * PAGE_S)


@in_virtual_time
async def test_a_slow_reader_has_at_most_two_pages_waiting():
    server = EndlessList()
    async with ListPages(server, token_alone, 500) as pages:
        await pages.next("")
        await asyncio.sleep(100 * PAGE_S)
        assert server.asked == [0, 1, 2]


@in_virtual_time
async def test_a_page_that_always_breaks_fails_in_its_turn_and_ends_the_later_requests():
    server = EndlessList(breaks_at=1)
    async with ListPages(server, token_alone, 500) as pages:
        assert await pages.next("") == page(0)
        await asyncio.sleep(PAGE_S / 2)
        with pytest.raises(TransportError, match="cut"):
            await pages.next("1")
        assert (server.asked.count(0), server.asked.count(1), server.running) == (1, 11, 0)


@pytest.mark.parametrize("token_first", [True, False])
@in_virtual_time
async def test_a_list_gets_through_although_every_other_request_is_refused(token_first):
    server = EndlessList(token_first=token_first)
    stream = server.stream
    turns = cycle([False, True])
    paths = []

    def path_of(limit, token):
        paths.append((limit, token))
        return token

    def refuse_or_stream(path, **_):
        if next(turns):
            raise TooManyRequestsError(429, retry_after_s=32)
        return stream(path)

    server.stream = refuse_or_stream
    async with ListPages(server, path_of, 500) as pages:
        read = [await pages.next(str(number or "")) for number in range(20)]
    assert read == [page(number, token_first=token_first) for number in range(20)]
    assert server.asked == list(range(20))
    assert all(limit == 500 + 50 * int(token or 0) for limit, token in paths)


@pytest.mark.parametrize(("first", "limits"), [(500, [500, 550, 600]), (0, [0, 0, 0])])
@in_virtual_time
async def test_pages_grow(first, limits):
    server = EndlessList(token_first=False)
    async with ListPages(server, lambda limit, _token: str(limit), first) as pages:
        for _ in limits:
            await pages.next("")
    assert server.asked == limits
