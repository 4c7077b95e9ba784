"""`ExtenderClient`: performs the instruction `CallExtender`. A call is never repeated.

It uses aiohttp, because the libcurl transport serves one API server only.

Source: k8s pkg/scheduler/extender.go, ``send``.
"""

import asyncio
import io
from collections.abc import Callable
from contextlib import nullcontext
from http import HTTPStatus
from typing import Final

import aiohttp

from berth import __version__
from berth.core.config.redaction import redacted
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.extender_calls import ExtenderCall, path_of
from berth.core.messages.instructions import CallExtender
from berth.kube.aiohttp_proxies import ProxyConnector
from berth.kube.errors import CredentialsError
from berth.kube.proxy import usable_proxy
from berth.kube.transport import JSON
from berth.process.runtime.extenders.extender_json import ReplyError, decode_reply, encode_call
from berth.tools.configs.extender_tls import tls_context

MAX_EXTRA_BYTES: Final = 16 << 20  # a reply may be this much larger than four times its request
_MAX_BINDINGS: Final = 128  # each takes a connection
_LEADER_POLL_S: Final = 0.1  # short beside the time that the renewal of a lease may take
_TIMED_OUT: Final = "context deadline exceeded (Client.Timeout exceeded while awaiting headers)"


class ExtenderClient:
    """The HTTP client for all extenders; it outlasts a reload. While *is_leader* is False, calls wait."""

    def __init__(self, is_leader: Callable[[], bool]) -> None:
        self._is_leader = is_leader
        self._bindings = asyncio.Semaphore(_MAX_BINDINGS)
        self._http = aiohttp.ClientSession(
            connector=ProxyConnector(lambda url: usable_proxy(str(url)), limit=0),
            headers={"Content-Type": JSON, "User-Agent": f"berth/{__version__}"},
            cookie_jar=aiohttp.DummyCookieJar(),
            timeout=aiohttp.ClientTimeout(),
        )

    async def close(self) -> None:
        await self._http.close()

    async def answer(self, instruction: CallExtender) -> Answered:
        """Call an extender, and return the outcome as an event.

        Its result is FAILED if the extender did not answer, and REFUSED if it answered with an error.
        """
        call = instruction.call
        url = f"{call.extender.url_prefix.rstrip('/')}/{path_of(call.extender, call.verb)}"
        timeout_s = call.extender.http_timeout.seconds
        try:
            async with self._bindings if call.verb == "bind" else nullcontext():
                while not self._is_leader():  # noqa: ASYNC110 - leadership has no event for its doubts
                    await asyncio.sleep(_LEADER_POLL_S)
                async with asyncio.timeout(timeout_s if timeout_s > 0 else None):
                    body = await self._post(url, call)
            return Answered(instruction.id, object=decode_reply(call, body))
        except ReplyError as fault:
            return Answered(instruction.id, WriteResult.REFUSED, str(fault))
        except (aiohttp.ClientError, OSError, ValueError, CredentialsError) as fault:
            return Answered(instruction.id, WriteResult.FAILED, redacted(f'Post "{url}": {_reason(fault)}'))

    async def _post(self, url: str, call: ExtenderCall) -> bytes:
        request = encode_call(call)
        tls = call.extender.tls_config
        failed = f"failed {path_of(call.extender, call.verb)} with extender at URL {redacted(url)}"
        async with self._http.post(
            url,
            data=io.BytesIO(request),  # aiohttp warns about large plain bytes
            ssl=tls_context(call.extender) or True,
            server_hostname=tls.server_name if tls and tls.server_name and url.startswith("https:") else None,
        ) as response:
            if response.status != HTTPStatus.OK:
                raise ReplyError(f"{failed}, code {response.status}")
            body = bytearray()
            limit = 4 * len(request) + MAX_EXTRA_BYTES
            async for chunk in response.content.iter_any():
                body += chunk
                if len(body) > limit:
                    raise ReplyError(f"{failed}, the reply is larger than {limit} bytes")
        return bytes(body)


def _reason(fault: Exception) -> str:
    if isinstance(fault, aiohttp.ClientConnectorError) and isinstance(fault.__cause__, ConnectionRefusedError):
        return f"dial tcp {fault.host}:{fault.port}: connect: connection refused"
    if isinstance(fault, aiohttp.InvalidURL | aiohttp.NonHttpUrlClientError):
        return "want a URL that begins with http:// or https://"
    return _TIMED_OUT if isinstance(fault, TimeoutError) else str(fault) or type(fault).__name__
