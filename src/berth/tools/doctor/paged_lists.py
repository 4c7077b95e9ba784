"""Lists objects from the API server, one page at a time."""

from collections.abc import AsyncIterator
from typing import Final
from urllib.parse import urlencode

import msgspec

from berth.kube.session import Api
from berth.simulated.worlds.snapshot import InputError

_PAGE: Final = 500  # as kubectl; the chart's Job has little memory


class _ListMeta(msgspec.Struct):
    token: str = msgspec.field(default="", name="continue")


class Page[T](msgspec.Struct):
    """One answer to a request for a list."""

    metadata: _ListMeta
    items: list[T] | None = None


async def list_objects[T](session: Api, path: str, page_type: type[Page[T]], **query: str) -> AsyncIterator[T]:
    """Yield the objects at *path*. Raises `KubeError` and `InputError`."""
    query["limit"] = str(_PAGE)
    while query.get("continue") != "":
        try:
            page = msgspec.json.decode(await session.request("GET", f"{path}?{urlencode(query)}"), type=page_type)
        except msgspec.MsgspecError as error:
            raise InputError(f"GET {path}: want a list in JSON: {error}") from error
        for obj in page.items or ():
            yield obj
        query["continue"] = page.metadata.token
