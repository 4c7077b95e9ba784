"""Fetches custom resources, such as a RayJob, one by one, and follows their owner references upwards."""

import re
from collections.abc import Callable
from contextlib import suppress
from typing import Final

import msgspec

from berth.api.job_operators import API_VERSIONS, CUSTOM_KINDS
from berth.api.json_objects import JsonObject
from berth.kube.errors import KubeError
from berth.kube.session import Api
from berth.simulated.controllers.state import full_kind
from berth.simulated.worlds.simulated_api_server import plural_of
from berth.tools.remedies.templates import controllers_above
from berth.tools.sources.pod_items import trimmed
from berth.tools.sources.responses import decoded_response

OWNERS_TIMEOUT_S: Final = 2.0  # an operator's broken webhook must not hold up the answer

_MAX_OWNERS: Final = 40  # each costs a request
_NAMESAKE_OWNERS: Final = {
    kind.part: name for name, kind in CUSTOM_KINDS.items() if kind.part and not kind.part_name_field
}
_OWNER_PATH: Final = re.compile(r"/apis/[\w-]+\.[\w.-]+/\w+/namespaces/[\w-]+/\w+/\w[\w.-]*", re.ASCII)


class OwnerReader:
    """Fetches the custom resources that *get* does not know by kind, namespace and name. Errors are ignored."""

    def __init__(self, session: Api, get: Callable[[str, str, str], JsonObject | None]) -> None:
        self._session = session
        self._get = get
        self._by_path = dict[str, JsonObject]()  # empty if the request has failed

    @property
    def found(self) -> list[JsonObject]:
        return list(filter(None, self._by_path.values()))

    async def read_above(self, obj: JsonObject) -> None:
        """Fetch the controllers above *obj*."""
        for top in controllers_above(obj, self._get)[-1:]:
            await self.read(top, obj["metadata"].get("namespace", ""))

    async def read(self, reference: JsonObject, namespace: str) -> None:
        """Fetch the object that *reference* names, and the controllers above it."""
        name = reference["name"]
        path = f"/apis/{reference.get('apiVersion')}/namespaces/{namespace}/{plural_of(reference)}/{name}"
        is_new = path not in self._by_path and not self._get(full_kind(reference), namespace, name)
        should_fetch = is_new and len(self._by_path) < _MAX_OWNERS
        if should_fetch and _OWNER_PATH.fullmatch(path):  # references are untrusted
            self._by_path[path] = {}
            with suppress(KubeError, msgspec.MsgspecError, KeyError):  # the reference still names the object
                self._by_path[path] = trimmed(decoded_response(await self._session.request("GET", path)))
                await self.read_above(self._by_path[path])
            # Trainer's users often may not read JobSets. A TrainJob has the same name as its JobSet.
            if not self._by_path[path] and (kind := _NAMESAKE_OWNERS.get(reference.get("kind", ""))):
                await self.read({"apiVersion": API_VERSIONS[kind], "kind": kind, "name": name}, namespace)
