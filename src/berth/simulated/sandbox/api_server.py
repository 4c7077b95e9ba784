"""The embedded API server: routes HTTP requests to the handlers in `serving` and `kubectl`.

Errors become Status objects, and watches become chunked streams. Everything runs on the loop that called `start`.
"""

import asyncio
import contextlib
import logging
import random
import socket
import ssl
from collections.abc import Callable
from datetime import datetime
from functools import partial
from typing import Final
from urllib.parse import parse_qsl

import msgspec
from aiohttp import web
from aiohttp.typedefs import LooseHeaders

from berth.api.json_objects import rfc3339
from berth.core.config.releases import DEFAULT_MINOR
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.catalogue import built_in
from berth.simulated.apiserver.kinds.errors import quote
from berth.simulated.apiserver.kinds.routes import Route, resolve
from berth.simulated.apiserver.kinds.server_behaviours import ServerBehaviour, has_behaviour
from berth.simulated.apiserver.storage.admission import DefaultAdmission
from berth.simulated.apiserver.storage.bootstrap import create_system_objects
from berth.simulated.apiserver.storage.custom_resources import CustomResources
from berth.simulated.apiserver.storage.namespace_deletion import NamespaceReaper
from berth.simulated.apiserver.storage.object_registry import ObjectRegistry
from berth.simulated.apiserver.storage.store import DEFAULT_HISTORY, Store, encode
from berth.simulated.sandbox.clock_and_random import random_bits, utc_now
from berth.simulated.sandbox.kubectl import openapi, protobuf, tables
from berth.simulated.sandbox.kubectl.scale import scale
from berth.simulated.sandbox.serving.calls import ApiResponse, Call, number, version_number
from berth.simulated.sandbox.serving.discovery_endpoints import AGGREGATED, DiscoveryEndpoints
from berth.simulated.sandbox.serving.query_selectors import matcher
from berth.simulated.sandbox.serving.reviews import REVIEW_KINDS, reviewed
from berth.simulated.sandbox.serving.subresources import NOT_HOLLOW, PodActions
from berth.simulated.sandbox.serving.verbs import Verbs
from berth.simulated.sandbox.serving.watch import Watcher, WatchOptions

_LOG = logging.getLogger(__name__)

_MIN_WATCH_S: Final = 1800.0  # kube-apiserver's default of --min-request-timeout
_STOP_S: Final = 0.5  # for requests under way when the server stops
_TURNS: Final = 5  # loop iterations until the HTTP server sees an accepted connection
_MAX_BODY_BYTES: Final = 3 * 1024 * 1024  # kube-apiserver's limit
_PUBLIC: Final = ("/healthz", "/livez", "/readyz", "/version")  # served without a token
_TRUE: Final = ("true", "1", "True")


class ServerOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of the server.

    Attributes:
        host: the address to listen on.
        port: 0 takes a free one.
        minor: the Kubernetes version.
        pod_groups: whether the pod group API is served.
        token: the required bearer token; None allows all requests.
        history: changes kept per kind for watches to resume from.
        bookmark_every_s: how often a watch that wants bookmarks gets one.
    """

    host: str = "127.0.0.1"
    port: int = 0
    minor: str = DEFAULT_MINOR
    pod_groups: bool = False
    token: str | None = None
    history: int = DEFAULT_HISTORY
    bookmark_every_s: float = 60.0


class _Listener(web.Server):
    """An HTTP server that drops connections which arrive during shutdown, after the others were closed.

    Attributes:
        closing: True once shutdown has begun.
    """

    closing = False

    def connection_made(self, handler: web.RequestHandler, transport: asyncio.Transport) -> None:
        """Serve a new connection, or drop it if shutdown has begun."""
        super().connection_made(handler, transport)
        if self.closing:
            transport.abort()


class EmbeddedApiServer:
    """An API server in this process, on the running loop.

    Args:
        options: the settings.
        tls: serve HTTPS with this context; None for plain HTTP.
        clock: the source of timestamps.

    Attributes:
        registry: the objects, for access without HTTP.
        url: where it is served; set by `start`.
    """

    def __init__(
        self,
        options: ServerOptions | None = None,
        *,
        tls: ssl.SSLContext | None = None,
        clock: Callable[[], datetime] = utc_now,
    ) -> None:
        self.options = options or ServerOptions()
        self._tls = tls
        table = built_in(self.options.minor, pod_groups=self.options.pod_groups)
        store = Store(history=self.options.history)
        admission = DefaultAdmission(store, table, lambda: rfc3339(clock()), self.options.minor)
        self.registry = ObjectRegistry(store, table, admission, clock=clock, draw=random_bits)
        create_system_objects(self.registry)
        self._custom = CustomResources(self.registry)
        self._reaper = NamespaceReaper(self.registry)
        self._discovery = DiscoveryEndpoints(table, self.options.minor)
        self._verbs = Verbs(self.registry, self.options.minor)
        self._pods = PodActions(self.registry, self.options.minor)
        self._watchers: set[Watcher] = set()
        self._runner: web.ServerRunner | None = None
        self._listener: _Listener | None = None
        self._socket: socket.socket | None = None
        self._jitter = random.Random()
        self._port = self.options.port
        self.url = ""

    async def start(self) -> None:
        """Begin to serve, and set `url`. After a stop, the server has the same objects and the same address again.

        Raises:
            OSError: the address cannot be used.
        """
        host = self.options.host
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self._socket = socket.create_server((host, self._port), family=family)
        self._port = self._socket.getsockname()[1]
        loop = asyncio.get_running_loop()
        make_request = partial(web.BaseRequest, loop=loop, client_max_size=_MAX_BODY_BYTES)
        self._listener = _Listener(
            self._serve, request_factory=make_request, handler_cancellation=True, access_log=None
        )
        self._runner = web.ServerRunner(self._listener, shutdown_timeout=_STOP_S)
        await self._runner.setup()
        await web.SockSite(self._runner, self._socket, ssl_context=self._tls).start()
        named = f"[{host}]" if family == socket.AF_INET6 else host
        self.url = f"{'https' if self._tls else 'http'}://{named}:{self._port}"

    async def stop(self) -> None:
        """End all watches and stop serving; the objects stay."""
        self.drop_watches()
        if self._runner is not None and self._listener is not None and self._socket is not None:
            # asyncio leaks a connection that it accepts in the iteration in which its server closes. So stop accepting
            # first, and let the accepted connections reach the server.
            asyncio.get_running_loop().remove_reader(self._socket)
            for _ in range(_TURNS):
                await asyncio.sleep(0)
            self._listener.closing = True
            await self._runner.cleanup()
            self._runner = None
            self._listener = None
            self._socket = None

    def drop_watches(self) -> None:
        """End every watch stream, as a restarting API server does."""
        for watcher in list(self._watchers):
            watcher.stop()

    def compact(self) -> None:
        """Compact the history, as etcd does. Watches from old versions and later pages of lists get 410."""
        self.registry.store.compact()
        self._verbs.lists.forget()

    async def _serve(self, request: web.BaseRequest) -> web.StreamResponse:
        try:
            return await self._dispatch(request)
        except errors.StatusError as error:
            return _json(error.code, encode(error.status()), error.headers)
        except web.HTTPRequestEntityTooLarge:
            return _json(413, encode(errors.too_large(_MAX_BODY_BYTES).status()))
        except errors.NotServedError:
            return self._unknown_path()
        except Exception as error:
            if isinstance(error, ConnectionError):
                raise
            _LOG.exception("request failed", extra={"path": request.path})
            failure = errors.StatusError(500, "InternalError", f"Internal error occurred: {error}")
            return _json(500, encode(failure.status()))

    def _unknown_path(self) -> web.Response:
        message = "404 page not found"
        if has_behaviour(self.options.minor, ServerBehaviour.STATUS_FOR_UNKNOWN_PATHS):
            return _json(404, encode(errors.StatusError(404, "NotFound", message).status()))
        return web.Response(status=404, text=f"{message}\n")

    async def _dispatch(self, request: web.BaseRequest) -> web.StreamResponse:
        path, _, query_text = request.raw_path.partition("?")
        if not path.startswith(_PUBLIC):
            self._authenticate(request)
        route = resolve(self.registry.table, path)
        if route is None:
            return self._about(path, request.headers.get("Accept", ""))
        sent = request.headers
        call = Call(
            route=route,
            query=dict(parse_qsl(query_text, keep_blank_values=True)) if query_text else {},
            body=await request.read() if request.body_exists else b"",
            content_type=sent.get("Content-Type", "").partition(";")[0].strip(),
            accept=sent.get("Accept", ""),
        )
        if request.method == "GET" and not route.name and call.query.get("watch") in _TRUE:
            return await self._watch(request, call)
        answer = self._answer(request.method, protobuf.as_json(call, self.options.minor))
        response = _json(answer.code, answer.body)
        for text in answer.warnings:
            response.headers.add("Warning", f"299 - {quote(text)}")
        return response

    def _about(self, path: str, accept: str) -> web.Response:
        answer = (
            openapi.answer(self.registry.table, self.options.minor, path, accept)
            if path.startswith("/openapi/")
            else self._discovery.answer(path, accept)
        )
        if answer is None:
            raise errors.NotServedError
        if isinstance(answer, str):
            return web.Response(text=answer)
        if isinstance(answer, bytes):
            return web.Response(body=answer, content_type="application/octet-stream")
        response = _json(200, encode(answer))
        if self._discovery.is_aggregated(path, accept):
            response.headers["Content-Type"] = AGGREGATED
        return response

    def _authenticate(self, request: web.BaseRequest) -> None:
        token = self.options.token
        if token is not None and request.headers.get("Authorization") != f"Bearer {token}":
            raise errors.unauthorized()

    def _answer(self, method: str, call: Call) -> ApiResponse:
        route = call.route
        if route.subresource == "scale":
            return scale(self.registry, method, call)
        if route.subresource in NOT_HOLLOW:
            self.registry.get(route.resource, call.key)
            raise errors.bad_request(NOT_HOLLOW[route.subresource])
        if method == "GET" and tables.form_of(call.accept) != "plain":
            return tables.read(self._verbs, call)
        if method == "POST":
            return self._post(call)
        return self._verb(method, call)(call)

    def _verb(self, method: str, call: Call) -> Callable[[Call], ApiResponse]:
        verbs = self._verbs
        route = call.route
        if method == "GET":
            return verbs.get if route.name else verbs.list_
        if method == "DELETE" and not route.name and "deletecollection" in route.resource.verbs:
            return verbs.delete_collection
        known = {"PUT": verbs.update, "PATCH": verbs.patch} | ({} if route.subresource else {"DELETE": verbs.delete})
        if not route.name or method not in known:
            raise errors.method_not_allowed()
        return known[method]

    def _post(self, call: Call) -> ApiResponse:
        route = call.route
        resource = call.route.resource
        if route.subresource == "binding":
            return self._pods.bind(call, route.name)
        if route.subresource == "eviction":
            return self._pods.evict(call)
        if route.name or resource.namespaced != bool(route.namespace):
            raise errors.method_not_allowed()
        if resource.built_in_kind == "Binding":
            return self._pods.bind(call, "")
        if resource.built_in_kind in REVIEW_KINDS:
            review = reviewed(resource.kind, self._verbs.body_object(call), self.options.token)
            return ApiResponse(201, resource.head + encode(review)[1:])
        return self._verbs.create(call)

    async def _watch(self, request: web.BaseRequest, call: Call) -> web.StreamResponse:
        options = self._watch_options(call.route, call.query)
        encoder = tables.watch_encoder(call, self.registry.clock)
        watcher = Watcher(self.registry.store, call.route.resource, options, encoder)
        response = web.StreamResponse(
            headers={"Content-Type": "application/json", "Cache-Control": "no-cache, private"}
        )
        response.enable_chunked_encoding()
        await response.prepare(request)
        self._watchers.add(watcher)
        try:
            with contextlib.suppress(ConnectionResetError):  # the client has ended its watch
                await watcher.stream(response)
                await response.write_eof()
        finally:
            self._watchers.discard(watcher)
        return response

    def _watch_options(self, route: Route, query: dict[str, str]) -> WatchOptions:
        version = version_number(query, watch=True)
        initial_events = query.get("sendInitialEvents") in _TRUE
        if initial_events and query.get("resourceVersionMatch") != "NotOlderThan":
            raise errors.initial_events_need_match()
        timeout_s = number(query, "timeoutSeconds") or _MIN_WATCH_S * (1 + self._jitter.random())
        return WatchOptions(
            namespace=route.namespace or None,
            matches=matcher(route.resource, query.get("labelSelector", ""), query.get("fieldSelector", "")),
            version=version or None,
            bookmarks=query.get("allowWatchBookmarks") in _TRUE,
            announce_end=initial_events,
            initial=initial_events or version == 0,
            timeout_s=float(timeout_s),
            bookmark_every_s=self.options.bookmark_every_s,
        )


def _json(code: int, body: bytes, headers: LooseHeaders | None = None) -> web.Response:
    return web.Response(body=body, status=code, content_type="application/json", headers=headers)
