"""Adds to a live snapshot the jobs of operators that have Warning events, because such a job may have no pod.

The search starts from the events. Listing each kind of job instead would take a request and a permission for each
kind, and would mostly return healthy jobs.
"""

import asyncio
from contextlib import suppress
from typing import Final
from urllib.parse import quote, urlencode

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, section
from berth.kube.errors import ForbiddenError, KubeError
from berth.kube.session import Api
from berth.simulated.controllers.state import Id
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.explain.workloads.owner_tree import key_of
from berth.tools.sources.operator_kinds import job_reference
from berth.tools.sources.owner_reader import OWNERS_TIMEOUT_S, OwnerReader
from berth.tools.sources.responses import decoded_response

EVENTS: Final = "events"  # the key in `Snapshot.refused`

_MAX_EVENTS: Final = 1000  # one page; far more jobs than `OwnerReader` fetches
_EVENTS_TIMEOUT_S: Final = 5.0  # the API server scans all events in etcd, and the answer is useful without them
# Most warnings are about these kinds. A field selector cannot list the wanted kinds instead.
_OTHER_KINDS: Final = ("Pod", "Node", "PodGroup", "PersistentVolumeClaim", "HorizontalPodAutoscaler")
_WARNINGS: Final = ",".join(["type=Warning", *(f"involvedObject.kind!={kind}" for kind in _OTHER_KINDS)])


async def with_warned_jobs(session: Api, snapshot: Snapshot, namespace: str, name: str = "") -> Snapshot:
    """Return the *snapshot* with the warnings of a *namespace*, or of all, and the jobs that these are about.

    With the *name* of a job, only objects whose names begin with it are fetched. Errors only shorten the result.
    """
    try:
        async with asyncio.timeout(_EVENTS_TIMEOUT_S):
            warnings = await _warnings(session, namespace)
    except ForbiddenError:
        return replace(snapshot, refused={**snapshot.refused, EVENTS: ()})
    except KubeError, msgspec.MsgspecError, TimeoutError:
        return snapshot
    known = {key_of(each): each for each in snapshot.objects}
    reader = OwnerReader(session, lambda *key: known.get(Id(*key)))
    subjects = dict.fromkeys(map(_subject, warnings))
    with suppress(TimeoutError):
        async with asyncio.timeout(OWNERS_TIMEOUT_S):
            for subject in (each for each in subjects if each.name.startswith(name)):
                if subject in known:
                    await reader.read_above(known[subject])
                elif reference := job_reference(subject.kind.lower(), subject.name):
                    await reader.read(reference, subject.namespace)
    return replace(snapshot, objects=[*snapshot.objects, *reader.found], events=[*snapshot.events, *warnings])


async def _warnings(session: Api, namespace: str) -> list[JsonObject]:
    scope = f"/namespaces/{quote(namespace, safe='')}" if namespace else ""
    query = urlencode({"fieldSelector": _WARNINGS, "limit": _MAX_EVENTS})
    page = decoded_response(await session.request("GET", f"/api/v1{scope}/events?{query}"))
    return [{"apiVersion": "v1", "kind": "Event", **each} for each in items(page, "items")]


def _subject(event: JsonObject) -> Id:
    about = section(event, "involvedObject")
    return Id(about.get("kind", ""), event["metadata"].get("namespace", ""), about.get("name", ""))
