"""`berth ui`: serves the web page on loopback. Nothing is written to the cluster.

Other users of the computer and other web sites can reach that port. So each path begins with a random token, and
the Host header must name loopback.
"""

import re
import secrets
from argparse import Namespace
from collections.abc import Sequence
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Final
from urllib.parse import parse_qsl

import msgspec
from msgspec.structs import replace

from berth.cli.commands.ui_backends import CopySite, LeaderSite, simulate_command
from berth.cli.exit_codes import exit_code_of
from berth.cli.flags.copy_options import copy_options, offline_sources
from berth.cli.flags.parsers.ui import ui_parser
from berth.cli.flags.remedy_options import search_options
from berth.core.config.field_errors import ConfigError
from berth.kube.errors import KubeError, TransportError
from berth.simulated.worlds.snapshot import InputError
from berth.tools.sources.leader import NoLeaderError
from berth.tools.ui.page_files import FILES, HEADERS

_LOOPBACK: Final = re.compile(r"(127\.0\.0\.1|localhost|\[::1\])(:\d+)?")  # any port, for tunnels
_QUESTIONS: Final = ("state", "pod", "repairs", "node", "find")
_JSON: Final = "application/json"


def ui(arguments: Sequence[str]) -> int:
    args = ui_parser().parse_intermixed_args(arguments)
    return exit_code_of(lambda: _serve(args))


def _serve(args: Namespace) -> int:
    with UiServer(args) as server:
        print(f"Open {server.url}\nThe address is a secret. Ctrl-C ends the server.", flush=True)
        server.serve_forever()
    return 0


def _site(args: Namespace) -> CopySite | LeaderSite:
    options = copy_options(args, args.sources)
    search = replace(search_options(args), offline_sources=offline_sources(args, args.sources))
    command = simulate_command(args)
    try:
        return LeaderSite(options, search) if options.may_ask_leader else CopySite(options, search, command)
    except NoLeaderError as error:
        return CopySite(options, search, command, options.leader.remark(error))
    except TransportError as error:
        raise InputError(f"API server: {error}") from error


class UiServer(ThreadingHTTPServer):
    """The HTTP server of `berth ui`. Its constructor reads the sources and binds the port."""

    request_queue_size = 64  # a browser asks for all modules at once

    def __init__(self, args: Namespace) -> None:
        self._site = _site(args)
        self._token = secrets.token_urlsafe(24)
        try:
            super().__init__(("127.0.0.1", args.port), _Handler)
        except (OSError, OverflowError) as error:
            raise InputError(f"--port {args.port}: {error}") from error
        self.url = f"http://127.0.0.1:{self.server_port}/{self._token}/"

    def answer(self, host: str, target: str) -> tuple[int, bytes, str]:
        """Return the status, the body and the content type for a request."""
        token, slash, rest = target.removeprefix("/").partition("/")
        path, _, query = rest.partition("?")
        if not (_LOOPBACK.fullmatch(host) and slash and secrets.compare_digest(token.encode(), self._token.encode())):
            return _refusal(403, "open the whole address that berth ui has printed")
        if path in FILES:
            return 200, FILES[path][0].encode(), FILES[path][1]
        if path not in _QUESTIONS:
            return _refusal(404, f"no page {path}")
        try:
            return 200, msgspec.json.encode(self._site.answer(path, dict(parse_qsl(query)))), _JSON
        except (InputError, ConfigError, KubeError) as error:
            return _refusal(502, str(error))


def _refusal(status: int, message: str) -> tuple[int, bytes, str]:
    return status, msgspec.json.encode({"message": message}), _JSON


class _Handler(BaseHTTPRequestHandler):
    server: UiServer
    timeout = 60

    def handle(self) -> None:
        with suppress(ConnectionError):  # the user has closed the tab
            super().handle()

    def do_GET(self) -> None:
        status, body, content_type = self.server.answer(self.headers.get("Host", ""), self.path)
        self.send_response(status)
        for name, value in {**HEADERS, "Content-Type": content_type, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object, **__: object) -> None:
        """Log nothing, because the browser's polling would scroll the printed address away."""
