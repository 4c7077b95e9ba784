"""An admission webhook that delays requests for some pods until a test releases them."""

import asyncio
import base64
import json
import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Self

from aiohttp import web
from testkit.servers.loop_thread import LoopThread, accept_waiting_connections, end_other_tasks

from berth.simulated.sandbox.certificates import make_identity
from berth.simulated.sandbox.clock_and_random import utc_now

LOOPBACK = "127.0.0.1"
CONFIGURATIONS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
LONGEST_S = 30  # the API server's limit for a webhook's timeout


class HoldingWebhook:
    """Delays requests for pods whose names begin with ``slow-``, and admits all others at once.

    Args:
        operation: such as ``CREATE``.
        resource: such as ``pods/binding``.
        hold_s: the longest delay; `release` ends it earlier.
        group: the API group, if the objects are not pods.
    """

    def __init__(self, operation: str, resource: str, hold_s: float = LONGEST_S - 1, group: str = "") -> None:
        self.held = 0
        self.most_held = 0
        self.resource = resource
        self._rule = {"operations": [operation], "apiGroups": [group], "apiVersions": ["v1"], "resources": [resource]}
        self._hold_s = hold_s
        self._identity = make_identity(utc_now())
        self._thread = LoopThread("webhook")
        self._released = asyncio.Event()
        self._listener = socket.create_server((LOOPBACK, 0))
        self.port: int = self._listener.getsockname()[1]

    def __enter__(self) -> Self:
        self._thread.start()
        self._thread.call(self._start())
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._thread.call(self._stop())
        self._thread.stop()

    def configuration(self) -> dict[str, Any]:
        """The ValidatingWebhookConfiguration for this webhook."""
        client = {
            "url": f"https://{LOOPBACK}:{self.port}/",
            "caBundle": base64.b64encode(self._identity.ca_pem).decode(),
        }
        webhook = {
            "name": "hold.berth.test",
            "clientConfig": client,
            "rules": [self._rule],
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "timeoutSeconds": LONGEST_S,
        }
        return {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": "hold"},
            "webhooks": [webhook],
        }

    def release(self) -> None:
        """Admit all delayed requests, and delay no more."""
        self._thread.loop.call_soon_threadsafe(self._released.set)

    async def _start(self) -> None:
        self._server = web.Server(self._review)
        self._runner = web.ServerRunner(self._server, shutdown_timeout=0.1)
        await self._runner.setup()
        await web.SockSite(self._runner, self._listener, ssl_context=self._identity.ssl_context()).start()

    async def _stop(self) -> None:
        """Close all connections. The API server opens spare ones, which may be in their handshake or never used."""
        self._thread.loop.remove_reader(self._listener)
        await accept_waiting_connections()
        for connection in self._server.connections:
            with suppress(AttributeError):  # Debian 12's Python raises it if TLS has been closed twice
                connection.transport.abort()
        await end_other_tasks()
        await self._runner.cleanup()

    async def _review(self, request: web.BaseRequest) -> web.StreamResponse:
        asked = json.loads(await request.read())["request"]
        if asked["name"].startswith("slow-"):
            await self._hold()
        answer = {"uid": asked["uid"], "allowed": True}
        return web.json_response({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": answer})

    async def _hold(self) -> None:
        self.held += 1
        self.most_held = max(self.most_held, self.held)
        try:
            await asyncio.wait_for(self._released.wait(), self._hold_s)
        except TimeoutError:
            pass
        finally:
            self.held -= 1


def names(prefix: str, number: int) -> Sequence[str]:
    return [f"{prefix}-{each}" for each in range(number)]
