"""An HTTPS server that costs little CPU, for benchmarks of its client.

It speaks HTTP/2, and HTTP/1.1 for the lists and watches of Berth 0.10.0. The HTTP/2 libraries for Python would need
more CPU than the client under test. So this one knows only the frames that libcurl sends, and leaves the headers'
compression to libcurl's nghttp2.
"""

import asyncio
import ctypes
import struct
from collections.abc import Callable, Iterator
from functools import partial
from typing import Protocol, cast
from urllib.parse import parse_qs, urlsplit

from pycurl import _pycurl

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
FRAME_HEAD = struct.Struct(">IBI")  # length and type, flags, stream
DATA, HEADERS, RST_STREAM, SETTINGS, WINDOW_UPDATE = 0, 1, 3, 4, 8
END_STREAM, END_HEADERS, ACK = 1, 4, 1
INITIAL_WINDOW_SIZE = 4  # the number of this setting
FIRST_WINDOW_BYTES = 65_535
LARGEST_WINDOW_BYTES = 2**31 - 1  # granted once; no run sends that much
FRAME_BYTES = 16_384
INFLATE_FINAL, INFLATE_EMIT = 1, 2
# The client parses each header, so an answer has those of a real API server.
ANSWER_HEADERS = {
    "audit-id": "00000000-0000-4000-8000-000000000000",
    "cache-control": "no-cache, private",
    "content-type": "application/json",
    "x-kubernetes-pf-flowschema-uid": "00000000-0000-4000-8000-000000000001",
    "x-kubernetes-pf-prioritylevel-uid": "00000000-0000-4000-8000-000000000002",
    "date": "Thu, 01 Jan 2026 00:00:00 GMT",
}

_nghttp2 = ctypes.CDLL(_pycurl.__file__)  # also finds the functions of the libraries that pycurl links


class Api(Protocol):
    """The application behind the server."""

    def answer(self, path: str, body: bytes) -> tuple[int, bytes]:
        """Return the status and the body of the answer to a request."""

    def watch(self, path: str, send: Callable[[bytes], None]) -> None:
        """Begin a watch. Each call of *send* writes one chunk."""

    def end_watch(self, path: str) -> None:
        """Keep further events for the next watch."""


class _Header(ctypes.Structure):
    _fields_ = (
        ("name", ctypes.c_void_p),
        ("value", ctypes.c_void_p),
        ("name_bytes", ctypes.c_size_t),
        ("value_bytes", ctypes.c_size_t),
        ("flags", ctypes.c_uint8),
    )


class _HeaderReader:
    """Unpacks the headers of one connection's requests."""

    def __init__(self) -> None:
        self._inflater = ctypes.c_void_p()
        _nghttp2.nghttp2_hd_inflate_new(ctypes.byref(self._inflater))

    def path_in(self, block: bytes) -> str:
        header = _Header()
        flags = ctypes.c_int()
        path = b""
        while not flags.value & INFLATE_FINAL:
            size = ctypes.c_size_t(len(block))
            used = _nghttp2.nghttp2_hd_inflate_hd2(
                self._inflater, ctypes.byref(header), ctypes.byref(flags), block, size, 1
            )
            if used < 0:
                raise ValueError(f"unreadable headers: nghttp2's error {used}")
            block = block[used:]
            if not path and flags.value & INFLATE_EMIT and ctypes.string_at(header.name, header.name_bytes) == b":path":
                path = ctypes.string_at(header.value, header.value_bytes)
        _nghttp2.nghttp2_hd_inflate_end_headers(self._inflater)
        return path.decode()


def _frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return FRAME_HEAD.pack(len(payload) << 8 | kind, flags, stream) + payload


def _chunk(data: bytes) -> bytes:
    return b"%x\r\n%b\r\n" % (len(data), data)


def _packed(headers: dict[str, str]) -> bytes:
    """The headers as HPACK literals. Each name and value must be shorter than 127 bytes."""
    return "".join(f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in headers.items()).encode()


_PACKED_HEADERS = _packed(ANSWER_HEADERS)


class Connection(asyncio.Protocol):
    """One connection of a client. The first bytes show its version of HTTP."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._unread = b""
        self._is_http2 = False
        self._headers = _HeaderReader()
        self._requests: dict[int, tuple[str, list[bytes]]] = {}  # by stream: the path, and the body so far
        self._unsent: dict[int, memoryview] = {}  # by stream: the rest of its answer so far
        self._watches: set[int] = set()  # the streams whose answers go on
        self._first_window = FIRST_WINDOW_BYTES
        self._windows = {0: FIRST_WINDOW_BYTES}  # the bytes that may be sent, by stream; 0 is the connection

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._write = cast("asyncio.Transport", transport).write

    def data_received(self, data: bytes) -> None:
        self._unread += data
        if not self._is_http2 and self._unread.startswith(PREFACE):
            self._is_http2 = True
            self._unread = self._unread.removeprefix(PREFACE)
            granted = struct.pack(">I", LARGEST_WINDOW_BYTES - FIRST_WINDOW_BYTES)
            self._write(_frame(SETTINGS, 0, 0) + _frame(WINDOW_UPDATE, 0, 0, granted))
        if self._is_http2:
            for frame in self._frames():
                self._take(*frame)
            self._send_bodies()
        elif self._unread.startswith(b"GET ") and self._unread.endswith(b"\r\n\r\n"):
            self._get(self._unread.split()[1].decode())
            self._unread = b""

    def _get(self, path: str) -> None:
        head = b"HTTP/1.1 %d \r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n"
        if "watch=1" in path:
            self._write(head % 200)
            self._watch(path, lambda data: self._write(_chunk(data)), lambda: self._write(_chunk(b"")))
        else:
            status, body = self._api.answer(path, b"")
            self._write(head % status + _chunk(body) + _chunk(b""))

    def _watch(self, path: str, send: Callable[[bytes], None], end: Callable[[], None]) -> None:
        """Begin a watch, and end it on time, as Berth expects."""

        def end_watch() -> None:
            self._api.end_watch(path)
            end()

        self._api.watch(path, send)
        timeout_s = int(parse_qs(urlsplit(path).query)["timeoutSeconds"][0])
        asyncio.get_running_loop().call_later(timeout_s, end_watch)

    def _frames(self) -> Iterator[tuple[int, int, int, bytes]]:
        """The type, flags, stream and payload of each complete frame."""
        unread = self._unread
        start = 0
        while (payload_start := start + FRAME_HEAD.size) <= len(unread):
            head, flags, stream = FRAME_HEAD.unpack_from(unread, start)
            if (end := payload_start + (head >> 8)) > len(unread):
                break
            yield head & 0xFF, flags, stream, unread[payload_start:end]
            start = end
        self._unread = unread[start:]

    def _take(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        if kind == HEADERS:
            self._requests[stream] = (self._headers.path_in(payload), [])
            self._windows[stream] = self._first_window
        elif kind == DATA:
            self._requests[stream][1].append(payload)
        elif kind == WINDOW_UPDATE and stream in self._windows:
            self._windows[stream] += int.from_bytes(payload)
        elif kind == SETTINGS and not flags & ACK:
            self._first_window = dict(struct.iter_unpack(">HI", payload)).get(INITIAL_WINDOW_SIZE, self._first_window)
            self._write(_frame(SETTINGS, ACK, 0))
        elif kind == RST_STREAM:
            self._windows.pop(stream, None)
            self._unsent.pop(stream, None)
        if kind in (HEADERS, DATA) and flags & END_STREAM:
            path, parts = self._requests.pop(stream)
            self._answer(stream, path, b"".join(parts))

    def _answer(self, stream: int, path: str, request_body: bytes) -> None:
        is_watch = "watch=1" in path
        status, body = (200, b"") if is_watch else self._api.answer(path, request_body)
        self._write(_frame(HEADERS, END_HEADERS, stream, _packed({":status": str(status)}) + _PACKED_HEADERS))
        if is_watch:
            self._watches.add(stream)
            self._watch(path, partial(self._send, stream), partial(self._end_stream, stream))
        else:
            self._unsent[stream] = memoryview(body)

    def _send(self, stream: int, data: bytes) -> None:
        if stream in self._windows:
            self._unsent[stream] = memoryview(bytes(self._unsent.get(stream, b"")) + data)
            self._send_bodies()

    def _end_stream(self, stream: int) -> None:
        self._watches.remove(stream)
        self._send(stream, b"")

    def _send_bodies(self) -> None:
        """Send as much as the client's windows allow."""
        windows = self._windows
        unsent, self._unsent = self._unsent, {}
        for stream, body in unsent.items():
            last_flags = 0 if stream in self._watches else END_STREAM
            if not body:
                self._write(_frame(DATA, last_flags, stream))
            rest = body
            while rest and (size := min(len(rest), FRAME_BYTES, windows[0], windows[stream])) > 0:
                self._write(_frame(DATA, last_flags if size == len(rest) else 0, stream, bytes(rest[:size])))
                rest = rest[size:]
                windows[0] -= size
                windows[stream] -= size
            if rest:
                self._unsent[stream] = rest
            elif last_flags:
                del windows[stream]
