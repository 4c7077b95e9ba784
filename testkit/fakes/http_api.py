"""A fake API server on real HTTP. It sends scripted responses, and records the requests.

Each method and path has a queue of responses, whose last one repeats. A response is a status with a body, a stream of
chunks, a dropped connection, or a hang. Probes of the connection are answered, and not recorded.
"""

import asyncio
import json
import ssl
from collections import defaultdict, deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

from aiohttp import web
from multidict import CIMultiDict
from testkit.servers.loop_thread import accept_waiting_connections

from berth.kube.connection import PROBE_PATH
from berth.kube.credentials import CredentialKeeper, Credentials, InCluster


@dataclass(frozen=True)
class Seen:
    """One request as it arrived."""

    method: str
    path: str
    query: dict[str, str]
    headers: CIMultiDict[str]
    body: Any


@dataclass
class Answer:
    """One scripted response.

    `chunks` are streamed, one write each. The stream then ends, breaks (`cut`), or stays open (`stay`). `drop` closes
    the connection without a response. `hang` never responds.
    """

    status: int = 200
    body: Any = None
    headers: dict[str, str] = field(default_factory=dict)
    chunks: list[bytes] | None = None
    cut: bool = False
    stay: bool = False
    drop: bool = False
    hang: bool = False


def status_answer(code: int, reason: str = "", message: str = "", **headers: str) -> Answer:
    """An error as the API server words it."""
    return Answer(code, status_body(code, reason, message), {name.replace("_", "-"): v for name, v in headers.items()})


def status_body(code: int, reason: str = "", message: str = "") -> dict[str, Any]:
    return {
        "kind": "Status",
        "apiVersion": "v1",
        "status": "Failure",
        "message": message or f"told to answer {code}",
        "reason": reason,
        "code": code,
    }


class FakeServer:
    """Serves the scripted responses.

    Attributes:
        newest: the resourceVersion of lists with ``limit=1``. If empty, they are answered like other requests.
    """

    def __init__(self) -> None:
        self.newest = ""
        self.seen: list[Seen] = []
        self.url = ""
        self.client_names: list[str] = []  # common names of client certificates, request by request
        self._answers: dict[tuple[str, str], deque[Answer]] = defaultdict(deque)
        self._closing = asyncio.Event()

    def on(self, method: str, path: str, *answers: Answer) -> None:
        """Add answers to the queue of one path (without its query)."""
        self._answers[method, path].extend(answers)

    def asked(self, method: str, path: str = "") -> list[Seen]:
        return [seen for seen in self.seen if seen.method == method and (not path or seen.path == path)]

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        if request.path_qs == PROBE_PATH:
            return _respond(Answer())
        raw = await request.read()
        self.seen.append(
            Seen(
                request.method,
                request.path,
                dict(request.query),
                CIMultiDict(request.headers),
                json.loads(raw) if raw else None,
            )
        )
        self._note_client(request)
        if self.newest and dict(request.query) == {"limit": "1"}:
            return _respond(Answer(body={"metadata": {"resourceVersion": self.newest, "continue": "x"}, "items": []}))
        queue = self._answers.get((request.method, request.path))
        if not queue:
            return _respond(status_answer(404, "NotFound"))
        answer = queue.popleft() if len(queue) > 1 else queue[0]
        if answer.hang:
            await self._closing.wait()
        if answer.drop or answer.hang:
            assert request.transport is not None
            request.transport.abort()
            return web.Response()
        if answer.chunks is not None:
            return await self._stream(request, answer)
        return _respond(answer)

    def _note_client(self, request: web.BaseRequest) -> None:
        assert request.transport is not None
        certificate = request.transport.get_extra_info("peercert")
        if certificate:
            names = dict(pair for group in certificate["subject"] for pair in group)
            self.client_names.append(names.get("commonName", ""))

    async def _stream(self, request: web.BaseRequest, answer: Answer) -> web.StreamResponse:
        response = web.StreamResponse(
            status=answer.status, headers={"Content-Type": "application/json", **answer.headers}
        )
        response.enable_chunked_encoding()
        await response.prepare(request)
        for chunk in answer.chunks or ():
            await response.write(chunk)
            await asyncio.sleep(0)
        if answer.stay:
            await self._closing.wait()
        if answer.cut:
            assert request.transport is not None
            await asyncio.sleep(0.005)
            request.transport.abort()
            return response
        await response.write_eof()
        return response

    @asynccontextmanager
    async def running(self, tls: ssl.SSLContext | None = None, port: int = 0) -> AsyncIterator[FakeServer]:
        runner = web.ServerRunner(web.Server(self.handle), shutdown_timeout=0.1)
        await runner.setup()
        site = web.TCPSite(runner, "127.0.0.1", port, ssl_context=tls)
        await site.start()
        port = runner.addresses[0][1]
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{port}"
        try:
            yield self
        finally:
            self._closing.set()
            await accept_waiting_connections()
            await runner.cleanup()


def _respond(answer: Answer) -> web.Response:
    body = answer.body
    text = body if isinstance(body, str) else json.dumps({} if body is None else body)
    return web.Response(status=answer.status, text=text, headers=answer.headers, content_type="application/json")


def keeper_for(url: str, **changes: Any) -> CredentialKeeper:
    """A keeper of fixed credentials that cannot be renewed."""

    async def load(_: object) -> Credentials:
        return Credentials(server=url, **changes)

    return CredentialKeeper(InCluster(), Credentials(server=url, **changes), load=load)
