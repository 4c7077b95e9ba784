"""A stream over libcurl: a GET whose body is read while it arrives.

libcurl fills a buffer that `read` empties. If the reader is behind, libcurl stops extending this stream's
flow-control window. The other streams of an HTTP/2 connection go on.
"""

import asyncio
from collections.abc import Callable
from typing import Any, Final

import pycurl

from berth.kube.curl_handles import retry_after, wake
from berth.kube.errors import TransportError
from berth.kube.transport import CONNECT_TIMEOUT_S, FIRST_ERROR_STATUS, HttpResponse, no_answer

_FULL_BYTES: Final = 1 << 20  # unread bytes of a stream; beyond that the server has to wait
_LAST_PART: Final = 0.1  # the share of an idle timeout that has a timer of its own; see `_check_silence`


class CurlStream:
    """One stream. `CurlTransport.open_stream` makes it, and `close` must follow.

    Args:
        multi: runs the transfer.
        curl: the handle, with its URL.
        path: path and query.
        idle_timeout_s: the longest time without any data.
        on_end: called once when libcurl is done with the stream, with libcurl's error if it broke.

    Attributes:
        header_lines: the response's headers.
        is_open: True once the headers have come.
        is_paused: True while the server has to wait for the reader.
        has_broken: True if libcurl has ended the stream with an error.
    """

    def __init__(
        self,
        multi: Any,
        curl: Any,
        path: str,
        idle_timeout_s: float,
        on_end: Callable[[CurlStream, BaseException | None], None],
    ) -> None:
        self.curl = curl
        self.path = path
        self.is_watch = "watch=1" in path
        self.header_lines: list[bytes] = []
        self.is_open = False
        self.is_paused = False
        self.has_broken = False
        self._multi = multi
        self._idle_timeout_s = idle_timeout_s
        self._on_end = on_end
        self._loop = asyncio.get_running_loop()
        self._arrived: list[bytes] = []
        self._bytes = 0
        self._has_ended = False
        self._error: TransportError | None = None
        self._waiter: asyncio.Future[None] | None = None
        self._waits_since_s = 0.0
        self._silence_check: asyncio.TimerHandle | None = None
        curl.setopt(pycurl.HEADERFUNCTION, self._take_header)
        curl.setopt(pycurl.WRITEFUNCTION, self._take)
        self._transfer: asyncio.Future[Any] = multi.add_handle(curl)
        self._transfer.add_done_callback(self._finished)

    async def response(self) -> HttpResponse:
        """Return the response without its body, whatever the status.

        Raises:
            TransportError: no response came.
        """
        while not (status := self._status()):
            if not await self._wait(max(CONNECT_TIMEOUT_S, self._idle_timeout_s)):
                raise self._failure("the answer has no headers")
        self._stop_silence_check()
        self.is_open = True
        return HttpResponse(status, b"", retry_after(self.curl) if status >= FIRST_ERROR_STATUS else None)

    async def read(self) -> bytes:
        """Return the next chunk of the body, of any size. It is empty once the server has ended the body properly.

        Raises:
            TransportError: the stream broke, or was ended. If nothing came in time, its cause is a `TimeoutError`.
        """
        while not self._arrived:
            if not await self._wait(self._idle_timeout_s):
                return b""
        chunk = b"".join(self._arrived)
        self._arrived.clear()
        self._bytes = 0
        if self.is_paused and not self._transfer.done():
            self.is_paused = False
            self.curl.pause(pycurl.PAUSE_CONT)
        return chunk

    def wake(self) -> None:
        """Make libcurl process what it has already read from the stream's socket."""
        if not self._transfer.done():
            wake(self.curl)

    def end(self, error: TransportError | None, cause: BaseException | None = None) -> None:
        """Stop the transfer. The reader gets what has arrived, and then *error*."""
        if self._has_ended:
            return
        self._has_ended = True
        self._error = error
        self.has_broken = cause is not None
        if not self._transfer.done():
            self._multi.remove_handle(self.curl)
        self._stop_silence_check()
        self._on_end(self, cause)
        self._notify()

    def close(self) -> None:
        self.end(self._failure("the stream was closed"))
        self.curl.close()  # drops its references to our methods, and so to this object

    def _status(self) -> int:
        """The response's status, or 0 while headers are missing. A proxy's own headers leave it at 0."""
        return int(self.curl.getinfo(pycurl.RESPONSE_CODE)) if self.header_lines[-1:] == [b"\r\n"] else 0

    async def _wait(self, timeout_s: float) -> bool:
        """Wait for headers, data or the end of the stream. False if the response has ended properly."""
        if self._has_ended:
            if self._error is not None:
                raise self._error
            return False
        self._waits_since_s = self._loop.time()
        if self._silence_check is None:  # one timer serves many waits
            self._check_silence_later(timeout_s)
        self._waiter = self._loop.create_future()
        await self._waiter
        return True

    def _check_silence_later(self, timeout_s: float) -> None:
        due_s = self._waits_since_s + (1 - _LAST_PART) * timeout_s
        self._silence_check = self._loop.call_at(due_s, self._check_silence, self._waits_since_s, timeout_s, False)

    def _check_silence(self, since_s: float, timeout_s: float, is_final: bool) -> None:
        """End the stream if it has been silent for *timeout_s*.

        If this process has stalled, a timer can fire before libcurl has read the socket. So the first timer covers most
        of the timeout and starts a second one, which leaves libcurl time to read.
        """
        self._silence_check = None
        if self._waiter is None or self._waiter.done():
            return
        if since_s != self._waits_since_s:
            self._check_silence_later(timeout_s)
        elif is_final:
            error = self._failure(f"nothing came for {timeout_s:g} s")
            error.__cause__ = TimeoutError()
            self.end(error)
        else:
            last_part_s = _LAST_PART * timeout_s
            self._silence_check = self._loop.call_later(last_part_s, self._check_silence, since_s, timeout_s, True)

    def _stop_silence_check(self) -> None:
        if self._silence_check is not None:
            self._silence_check.cancel()
            self._silence_check = None

    def _finished(self, transfer: asyncio.Future[Any]) -> None:
        if transfer.cancelled():
            self.end(self._failure("the stream was closed"))
        elif (error := transfer.exception()) is not None:
            self.end(self._failure(error.args[-1]), error)
        else:
            self.end(None)

    def _failure(self, reason: str) -> TransportError:
        return no_answer("GET", self.path, reason, may_be_applied=True)

    def _notify(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def _take_header(self, line: bytes) -> None:
        self.header_lines.append(line)
        if line == b"\r\n":
            self._notify()

    def _take(self, chunk: bytes) -> int | None:
        if self._bytes >= _FULL_BYTES:
            self.is_paused = True
            return int(pycurl.WRITEFUNC_PAUSE)  # libcurl keeps the chunk and delivers it again
        self._arrived.append(chunk)
        self._bytes += len(chunk)
        self._notify()
        return None
