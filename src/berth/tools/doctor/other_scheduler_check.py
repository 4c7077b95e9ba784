"""The check of `berth doctor` whether another scheduler binds the pods of one of Berth's profiles.

A bound pod does not show who has bound it, but its event `Scheduled` does. The event's reporter is the profile for both
schedulers. So the check reads the reporter's host, and the program that the API server has noted as the writer.
"""

from collections.abc import AsyncIterator, Collection
from datetime import datetime
from typing import Final
from urllib.parse import urlencode

import msgspec

from berth.api.meta import ApiStruct, ObjectReference
from berth.kube.session import Api
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.messages.events import OWN_PROGRAM

_UNKNOWN_PROGRAM: Final = "a program"
_EVENTS: Final = "/api/v1/events"
_PAGE: Final = 500  # as kubectl; a busy cluster has very many events


class Leader(msgspec.Struct, frozen=True):
    """The holder of Berth's lease. From *since_s* on, no other replica binds."""

    host: str
    since_s: float


class Binder(msgspec.Struct, frozen=True, order=True):
    """Another scheduler, with the last pod that it has bound."""

    profile: str
    program: str
    host: str
    time: datetime
    pod: str


class _Writer(ApiStruct, frozen=True):
    manager: str = ""


class _Metadata(ApiStruct, frozen=True):
    managed_fields: tuple[_Writer, ...] = ()


class _Event(ApiStruct, frozen=True):
    metadata: _Metadata = msgspec.field(default_factory=_Metadata)
    involved_object: ObjectReference = ObjectReference()
    reporting_component: str = ""
    reporting_instance: str = ""
    event_time: datetime | None = None


class _ListMeta(msgspec.Struct):
    token: str = msgspec.field(default="", name="continue")


class _Page(msgspec.Struct):
    metadata: _ListMeta
    items: list[_Event] | None = None


async def other_binders(
    session: Api, profiles: Collection[str], leader: Leader | None, *, shares_lease: bool
) -> list[Binder]:
    """List the schedulers that have bound pods of *profiles* in Berth's stead. Raises `KubeError` and `InputError`.

    If Berth *shares_lease* with kube-scheduler, another program may bind while it leads.
    """
    last: dict[tuple[str, str, str], Binder] = {}
    async for event in _binding_events(session):
        profile = event.reporting_component
        if profile not in profiles or (time := event.event_time) is None:  # the older form of events names no host
            continue
        program = next((each.manager for each in event.metadata.managed_fields), _UNKNOWN_PROGRAM)
        host = event.reporting_instance.removeprefix(f"{profile}-")
        is_other_program = program not in (OWN_PROGRAM, _UNKNOWN_PROGRAM) and not shares_lease
        is_beside_leader = leader is not None and host != leader.host and time.timestamp() > leader.since_s
        if is_other_program or is_beside_leader:
            key = profile, program, host
            binder = Binder(*key, time, f"{event.involved_object.namespace}/{event.involved_object.name}")
            last[key] = max(binder, last.get(key, binder))
    return sorted(last.values())


async def _binding_events(session: Api) -> AsyncIterator[_Event]:
    query = {"fieldSelector": "reason=Scheduled", "limit": str(_PAGE)}
    while query.get("continue") != "":
        try:
            page = msgspec.json.decode(await session.request("GET", f"{_EVENTS}?{urlencode(query)}"), type=_Page)
        except msgspec.MsgspecError as error:
            raise InputError(f"GET {_EVENTS}: want a list in JSON: {error}") from error
        for each in page.items or ():
            yield each
        query["continue"] = page.metadata.token
