"""The HTTPS server: authenticates and authorizes each request, then returns a page.

`open_listener` takes the port early, so that a port in use ends the start. `SecureServer` looks for the page only after
authorization, so that unauthorized clients cannot find out which pages exist. `berth.process.runtime.serving.pages` has
the pages.

Source: k8s apiserver pkg/server/secure_serving.go, pkg/server/config.go (``DefaultBuildHandlerChain``) and
cmd/kube-scheduler/app/server.go (``buildHandlerChain``).
"""

import asyncio
import logging
import socket
import time
from collections.abc import Callable, Mapping
from ipaddress import ip_address
from threading import Thread
from typing import Final

import msgspec
from msgspec import structs

from berth.api.log_record import V3, fields
from berth.core.config.options import RunOptions
from berth.process.runtime.logs import RepeatedWarnings
from berth.process.runtime.serving.access_reviews import ReviewError, TooManyReviewsError
from berth.process.runtime.serving.authentication import Authenticator, Refused, User, peer_of
from berth.process.runtime.serving.authorization import Authorizer
from berth.process.runtime.serving.connections import Connections, HasContext
from berth.process.runtime.serving.messages import JSON, PageHandler, Request, Response
from berth.process.runtime.start_errors import ServingError

_LOG = logging.getLogger(__name__)

_SHOWN: Final = 100  # characters of a path that are logged; clients choose it
_BACKLOG: Final = 128  # as many as the connections that the server keeps open
NO_SNIFFING: Final = {"X-Content-Type-Options": "nosniff"}
_REASONS: Final = {401: "Unauthorized", 403: "Forbidden", 404: "NotFound", 429: "TooManyRequests", 500: "InternalError"}


class ListenError(ServingError):
    """The port cannot be opened; the text names the address and the reason."""


def open_listener(options: RunOptions) -> socket.socket | None:
    """Open the listening socket that the flags describe. None if nothing is to be served (``--secure-port 0``).

    Raises:
        ListenError: the port cannot be opened.
    """
    if options.secure_port == 0:
        return None
    address = ip_address(options.bind_address)
    everywhere = address.is_unspecified and socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if everywhere or address.version == 6 else socket.AF_INET  # noqa: PLR2004 - IP's own
    try:
        return socket.create_server(
            ("" if everywhere else options.bind_address, options.secure_port),
            family=family,
            backlog=_BACKLOG,
            reuse_port=options.permit_port_sharing,
            dualstack_ipv6=everywhere,
        )
    except OSError as error:
        raise ListenError(f"listen on {options.bind_address}:{options.secure_port}: {error.strerror}") from error


class SecureServer:
    """Serves pages to authorized clients.

    Args:
        listener: the listening socket; closed with the server.
        tls: the certificates.
        authenticator: determines the user of a request.
        authorizer: decides if the user may read the path.
        pages: by exact path, or as ``/folder/*``. As in kube-scheduler, each answers every method.
    """

    def __init__(
        self,
        listener: socket.socket,
        tls: HasContext,
        authenticator: Authenticator,
        authorizer: Authorizer,
        pages: Mapping[str, PageHandler],
    ) -> None:
        self._listener = listener
        self._tls = tls
        self._authenticator = authenticator
        self._authorizer = authorizer
        self._pages = pages
        self._warnings = RepeatedWarnings(_LOG)  # clients must not be able to flood the log
        self._thread: Thread | None = None
        self._stop: Callable[[], object] = listener.close

    @property
    def address(self) -> tuple[str, int]:
        host, port = self._listener.getsockname()[:2]
        return host, port

    async def start(self) -> None:
        """Start answering requests.

        Connections run on a thread with its own event loop, so that many clients cannot block scheduling. The pages
        themselves run on the caller's loop.
        """
        began = asyncio.Event()
        self._thread = Thread(
            target=asyncio.run, args=(self._serve(asyncio.get_running_loop(), began),), name="serving", daemon=True
        )
        self._thread.start()
        await began.wait()
        host, port = self.address
        _LOG.info("serving securely", extra=fields(address=f"[{host}]:{port}" if ":" in host else f"{host}:{port}"))

    async def close(self) -> None:
        """Stop listening, and let requests that are being answered finish, for some seconds."""
        self._stop()
        if self._thread is not None:
            await asyncio.to_thread(self._thread.join)
            _LOG.info("stopped serving")

    async def _serve(self, main: asyncio.AbstractEventLoop, began: asyncio.Event) -> None:
        """Accept connections until `_stop` is called."""

        async def answer(request: Request) -> Response:
            return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(self._answer(request), main))

        connections = Connections(answer)
        loop = asyncio.get_running_loop()
        accepting = asyncio.create_task(connections.accept(self._listener, self._tls))
        self._stop = lambda: loop.call_soon_threadsafe(accepting.cancel)
        main.call_soon_threadsafe(began.set)
        try:
            await asyncio.wait([accepting])
        finally:
            self._listener.close()
            await connections.close()

    async def _answer(self, request: Request) -> Response:
        began_s = time.monotonic()
        try:
            response = await self._respond(request)
        except TooManyReviewsError as error:
            self._warnings.failed("request refused", error)
            response = too_many_requests(str(error))
        response = structs.replace(response, headers={"Cache-Control": "no-cache, private", **response.headers})
        if _LOG.isEnabledFor(V3):
            took_s = time.monotonic() - began_s
            line = fields(verb=request.method, URI=request.path, status=response.status, latency=f"{took_s:.6f}s")
            _LOG.log(V3, "HTTP", extra=line)
        return response

    async def _respond(self, request: Request) -> Response:
        path = request.path
        verb = request.method.lower()
        try:
            user = await self._authenticator.authenticate(request.headers, peer_of(request.tls))
        except Refused as refused:
            self._warnings.failed("request refused because of its credentials", refused)
            return status_response(401, "Unauthorized")
        try:
            decision = await self._authorizer.authorize(user, path, verb)
        except ReviewError as error:
            self._warnings.failed("authorization", f"{user.name!r}, {verb} {path[:_SHOWN]!r}: {error}")
            return status_response(500, f"authorization failed: {error}")
        if not decision.allowed:
            return status_response(403, _refusal(user, path, verb, decision.reason))
        page = self._pages.get(path) or self._pages.get(f"{path[: path.find('/', 1) + 1]}*")
        if page is None:
            return Response("404 page not found\n", 404, headers=NO_SNIFFING)
        return await page(structs.replace(request, user=user))


def too_many_requests(message: str) -> Response:
    return Response(status_response(429, message).body, 429, JSON, {**NO_SNIFFING, "Retry-After": "5"})


def status_response(code: int, message: str) -> Response:
    """Build an error response as Kubernetes does, with a ``Status`` object."""
    body = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": message,
        "reason": _REASONS.get(code, ""),
        "code": code,
    }
    return Response(msgspec.json.encode(body) + b"\n", code, JSON, NO_SNIFFING)


def _refusal(user: User, path: str, verb: str, reason: str) -> str:
    text = f'forbidden: User "{user.name}" cannot {verb} path "{path}"'
    return f"{text}: {reason}" if reason else text
