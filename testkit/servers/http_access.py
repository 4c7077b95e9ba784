"""`HttpAccess`: lets a hollow kubelet work for any API server, embedded or real."""

from collections.abc import AsyncGenerator
from typing import Final
from urllib.parse import quote

import aiohttp
import msgspec
from aiohttp import ClientTimeout

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds.errors import StatusError

_PODS: Final = "/api/v1/pods"
_BOUND: Final = "spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed"
_PATCH_TYPE: Final = "application/strategic-merge-patch+json"
_NO_TIMEOUT: Final = ClientTimeout(total=None)
_decode = msgspec.json.Decoder().decode
_encode = msgspec.json.Encoder().encode


class HttpAccess:
    """A hollow kubelet's access to an API server over HTTP.

    The caller configures the session's headers, TLS and base URL.

    Args:
        session: made with `base_url`.
    """

    def __init__(self, session: aiohttp.ClientSession) -> None:
        self._session = session

    async def request(self, method: str, path: str, body: JsonObject | None = None) -> JsonObject:
        """Send one API request.

        Raises:
            StatusError: the server refused.
            OSError: it could not be reached.
        """
        kind = _PATCH_TYPE if method == "PATCH" else "application/json"
        data = None if body is None else _encode(body)
        async with self._session.request(method, path, data=data, headers={"Content-Type": kind}) as response:
            answer: JsonObject = _decode(await response.read())
        if not response.ok:
            raise StatusError(
                response.status, answer.get("reason", ""), answer.get("message", ""), answer.get("details")
            )
        return answer

    async def watch_pods(self) -> AsyncGenerator[tuple[str, JsonObject]]:
        """Yield all bound pods, and then their changes.

        Raises:
            StatusError: the server refused, or the stream reported an error.
            OSError: the connection broke.
        """
        fields = quote(_BOUND)
        listed = await self.request("GET", f"{_PODS}?fieldSelector={fields}")
        for pod in listed["items"] or []:
            yield "ADDED", pod
        version = listed["metadata"]["resourceVersion"]
        path = f"{_PODS}?fieldSelector={fields}&watch=true&resourceVersion={version}"
        async with self._session.get(path, timeout=_NO_TIMEOUT) as response:
            if not response.ok:
                raise StatusError(response.status, "", await response.text())
            async for line in response.content:
                event = _decode(line)
                if event["type"] == "ERROR":
                    status = event["object"]
                    raise StatusError(status.get("code", 500), status.get("reason", ""), status.get("message", ""))
                yield event["type"], event["object"]
