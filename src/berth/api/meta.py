"""Object metadata, and the base class of all API structs.

The garbage collector does not track these structs: they have no reference cycles, and there are very many of them.
"""

from typing import NewType

import msgspec

NodeName = NewType("NodeName", str)
PodUid = NewType("PodUid", str)
PodKey = NewType("PodKey", str)  # "namespace/name"

Labels = dict[str, str]


class ApiStruct(msgspec.Struct, frozen=True, rename="camel", gc=False, kw_only=True, omit_defaults=True):
    """The base class of API types.

    Fields have camel-case names in JSON; unknown fields are dropped, and absent ones get their defaults.
    """


class OwnerReference(ApiStruct, frozen=True):
    """A reference to the owner of an object. If ``controller`` is true, the owner also manages the object."""

    api_version: str = ""
    kind: str = ""
    name: str = ""
    uid: str = ""
    controller: bool | None = None


class ObjectReference(ApiStruct, frozen=True):
    kind: str = ""
    namespace: str = ""
    name: str = ""
    uid: str = ""
    api_version: str = ""
    resource_version: str = ""


class ObjectMeta(ApiStruct, frozen=True):
    """The metadata of an object. Times stay strings, which sort in the order of time because all have one format."""

    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    generation: int = 0
    creation_timestamp: str | None = None
    deletion_timestamp: str | None = None
    labels: Labels = {}
    annotations: Labels = {}
    owner_references: tuple[OwnerReference, ...] = ()
    deletion_grace_period_seconds: int | None = None

    @property
    def controller_uid(self) -> str | None:
        return next((owner.uid for owner in self.owner_references if owner.controller), None)

    @property
    def is_of_daemon_set(self) -> bool:
        for owner in self.owner_references:  # noqa: SIM110 - this runs for every pod, and `any` takes twice as long
            if owner.kind == "DaemonSet":
                return True
        return False


class Condition(ApiStruct, frozen=True):
    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""
    last_probe_time: str | None = None
    last_transition_time: str | None = None
    observed_generation: int = 0
