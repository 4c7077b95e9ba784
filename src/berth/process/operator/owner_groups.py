"""`OwnerGroupWriter`: creates the PodGroups that Jobs or StatefulSets ask for, and lets them follow their owners.

It deletes none, because the garbage collector does that with the owner.
"""

import asyncio
import logging
from collections.abc import Mapping

import msgspec

from berth.api.log_record import V2
from berth.api.owner_groups import NAME_PREFIX, ExistingGroup, Owner, group_patch, new_group
from berth.api.volcano import GROUP_VERSION
from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.errors import AlreadyExistsError, NotFoundError
from berth.kube.reflector import Key
from berth.kube.session import Api
from berth.kube.transport import MERGE_PATCH
from berth.process.operator.writer import Writer

_LOG = logging.getLogger(__name__)


class OwnerGroupWriter(Writer[Owner]):
    """The handler of a `Reflector` of one *kind* of owners. It keeps them under the keys of their *groups*."""

    path = f"/apis/{GROUP_VERSION}/namespaces/{{namespace}}/podgroups/{{name}}"

    def __init__(
        self,
        kind: str,
        groups: Mapping[Key, ExistingGroup],
        session: Api,
        tasks: asyncio.TaskGroup,
        clock: Clock = SYSTEM_CLOCK,
    ) -> None:
        super().__init__(session, tasks, clock)
        self._kind = kind
        self._groups = groups

    def updated(self, obj: Owner) -> None:
        key = _group_key(obj)
        self.objects[key] = obj
        if key in self._groups or new_group(self._kind, obj):
            self.check(key)

    def deleted(self, obj: Owner) -> None:
        self.objects.pop(_group_key(obj), None)

    async def _write(self, key: Key, path: str) -> None:
        if (owner := self.objects.get(key)) is None:
            return
        group = self._groups.get(key)
        if (body := group_patch(owner, group) if group else new_group(self._kind, owner)) is None:
            return
        await self._limit.acquire()
        try:
            if group:
                await self._session.request("PATCH", path, msgspec.json.encode(body), content_type=MERGE_PATCH)
            else:
                await self._session.request("POST", path.rpartition("/")[0], msgspec.json.encode(body))
        except AlreadyExistsError, NotFoundError:
            _LOG.log(V2, "%s has changed; waiting for its new version", path)
        else:
            _LOG.log(V2, "%s follows the %s %s", path, self._kind, owner.metadata.name)


def _group_key(owner: Owner) -> Key:
    return owner.metadata.namespace, NAME_PREFIX + owner.metadata.uid
