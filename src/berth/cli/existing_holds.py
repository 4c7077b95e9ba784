"""The placeholders and the taints of Berth that a cluster has, for `berth doctor` and `berth release-holds`."""

from collections.abc import AsyncIterator, Collection
from typing import Final, Generic, TypeVar
from urllib.parse import urlencode

import msgspec

from berth.api.meta import ObjectMeta
from berth.api.node import NodeSpec, Taint
from berth.api.placeholders import FOR_POD, PLACEHOLDER, is_placeholder
from berth.api.pod import Pod
from berth.kube.session import Api
from berth.simulated.worlds.snapshot import InputError
from berth.tools.mover.move_requests import NODES

T = TypeVar("T")

_PAGE: Final = 500  # as kubectl; the chart's Job has little memory


class _Node(msgspec.Struct):
    """A node without its status, which is most of its size."""

    metadata: ObjectMeta
    spec: NodeSpec = NodeSpec()


class _ListMeta(msgspec.Struct):
    token: str = msgspec.field(default="", name="continue")


class _Page(msgspec.Struct, Generic[T]):
    metadata: _ListMeta
    items: list[T] | None = None


async def placeholders(session: Api) -> list[Pod]:
    """List the placeholders of all namespaces. Raises `KubeError` and `InputError`."""
    labelled = _listed(session, "/api/v1/pods", _Page[Pod], labelSelector=PLACEHOLDER)
    return [pod async for pod in labelled if is_placeholder(pod)]


def described(placeholder: Pod) -> str:
    """Name a placeholder, the pod for which it keeps room, and its node."""
    pod = placeholder.metadata.annotations.get(FOR_POD, "an unknown pod")
    return f"the placeholder {placeholder.key} for {pod} on {placeholder.status.nominated_node_name or 'no node'}"


async def taints_by_node(session: Api, keys: Collection[str]) -> dict[str, list[Taint]]:
    """List the taints with one of *keys*, for the nodes that have any. Raises `KubeError` and `InputError`."""
    return {
        node.metadata.name: taints
        async for node in _listed(session, NODES, _Page[_Node])
        if (taints := [taint for taint in node.spec.taints if taint.key in keys])
    }


async def _listed(session: Api, path: str, page_type: type[_Page[T]], **query: str) -> AsyncIterator[T]:
    query["limit"] = str(_PAGE)
    while query.get("continue") != "":
        try:
            page = msgspec.json.decode(await session.request("GET", f"{path}?{urlencode(query)}"), type=page_type)
        except msgspec.MsgspecError as error:
            raise InputError(f"GET {path}: want a list in JSON: {error}") from error
        for each in page.items or ():
            yield each
        query["continue"] = page.metadata.token
