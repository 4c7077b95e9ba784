"""Builders of objects, events and clocks for the tests of the client."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable
from typing import Any

import msgspec

from berth.kube.clock import Clock


class Meta(msgspec.Struct, rename="camel"):
    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""


class Thing(msgspec.Struct):
    """The object of the tests: metadata and one typed field that can be malformed."""

    metadata: Meta
    size: int = 0


def a_thing(
    name: str = "a", *, version: int = 1, uid: str = "", namespace: str = "ns", size: Any = 0
) -> dict[str, Any]:
    return {
        "metadata": {
            "name": name,
            "namespace": namespace,
            "uid": uid or f"uid-{name}",
            "resourceVersion": str(version),
        },
        "size": size,
    }


def a_list(*things: dict[str, Any], version: int = 1, next_page: str = "") -> dict[str, Any]:
    return {
        "kind": "ThingList",
        "metadata": {"resourceVersion": str(version), "continue": next_page},
        "items": [*things],
    }


def a_line(event: str, obj: dict[str, Any]) -> bytes:
    return json.dumps({"type": event, "object": obj}).encode() + b"\n"


def a_bookmark(version: int) -> bytes:
    return a_line("BOOKMARK", {"kind": "Thing", "metadata": {"resourceVersion": str(version)}})


async def until(condition: Callable[[], bool]) -> None:
    """Wait for something that happens on another task, across a socket."""
    async with asyncio.timeout(30):  # a scheduler's start collects garbage, which takes seconds in a busy test process
        while not condition():  # noqa: ASYNC110 - what is waited for is a list that grows, in the code under test
            await asyncio.sleep(0.001)


class RecordingHandler:
    """Records its calls, with the name and version of each object."""

    def __init__(self) -> None:
        self.calls: list[tuple[str, str, str]] = []

    def updated(self, obj: Thing) -> None:
        self.calls.append(("updated", obj.metadata.name, obj.metadata.resource_version))

    def deleted(self, obj: Thing) -> None:
        self.calls.append(("deleted", obj.metadata.name, obj.metadata.resource_version))


class SkippedTime:
    """A clock that records sleeps and returns at once. Its jitter is constant."""

    def __init__(self, chance: float = 0.0, *, wall_ns: int = 1_700_000_000_123_456_789) -> None:
        self.now_s = 1000.0
        self.slept_s: list[float] = []
        self._wall_ns = wall_ns
        self._chance = chance
        self.clock = Clock(
            monotonic=lambda: self.now_s,
            wall_ns=lambda: self._wall_ns + int((self.now_s - 1000.0) * 1e9),
            sleep=self._sleep,
            chance=lambda: self._chance,
        )

    async def _sleep(self, delay_s: float) -> None:
        self.slept_s.append(delay_s)
        self.now_s += delay_s
        await asyncio.sleep(0)


async def in_chunks(*chunks: bytes) -> AsyncIterator[bytes]:
    """The body of a stream that ends after *chunks*."""
    for chunk in chunks:
        yield chunk
