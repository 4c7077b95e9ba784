"""The API-independent description of a tenant queue, and helpers that parse and validate quota objects."""

from collections.abc import Iterable
from typing import Any, Final, Protocol

import msgspec

from berth.api.meta import ObjectReference
from berth.api.pod import Pod
from berth.api.quantity import QuantityError, nano_value
from berth.api.quotas import (
    CLASS_RESOURCE_SUFFIX,
    Quantities,
    is_by_model,
    is_valid_for_model,
    model_in,
    plain_resource,
    quota_resource,
)
from berth.api.requests import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, amount, is_extended, is_scalar, quantity_text
from berth.core.batch.quotas.pod_requests import is_device
from berth.core.batch.quotas.usage_totals import Demand
from berth.core.cluster.stores.objects import ApiObject, Kind

_MAX_ERRORS: Final = 16  # of one object; each becomes an event, and an object can have thousands of entries
_MAX_SHOWN_CHARS: Final = 120  # characters of a field or value; the note of an event is limited to a kilobyte


class QueueSpecError(msgspec.Struct, frozen=True):
    """An invalid value in the quota object *source*. *problem* states the violated rule and the fallback."""

    source: ObjectReference
    field: str
    value: str
    problem: str

    @property
    def message(self) -> str:
        return f"{_shortened(self.field)}: {_shortened(self.value)!r} {self.problem}"


class QueueSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of one tenant queue. An omitted resource has no guarantee or limit of its own.

    Attributes:
        source: the API object. The resource version is omitted, so that a status update leaves the spec equal.
        created: the object's creation time. If several objects define one queue, the oldest wins.
        reserved: guaranteed resources that other queues cannot borrow, even while they are idle.
        parent: empty for a top-level queue.
        namespaces: the namespaces whose pods may use the queue. None allows all.
        min_run_s: how long the queue's pods run before they can be reclaimed.
        is_closed: True if the queue starts no more pods.
        is_reclaimable: False if other queues cannot reclaim what this queue borrows.
        faults: the object's validation errors.
    """

    name: str
    source: ObjectReference = ObjectReference()
    created: str = ""
    guarantee: Demand = {}
    limit: Demand = {}
    reserved: Demand = {}
    weight: int = 1
    parent: str = ""
    namespaces: frozenset[str] | None = None
    min_run_s: float = 0.0
    is_closed: bool = False
    is_reclaimable: bool = True
    faults: tuple[QueueSpecError, ...] = ()


class Reader(Protocol):
    """An adapter for one quota API, such as ElasticQuota. Its methods are pure, and accept any decodable object."""

    @property
    def kind(self) -> Kind[Any]:
        """The kind of the objects that describe queues."""

    @property
    def link_kind(self) -> Kind[Any] | None:
        """The namespaced kind that assigns pods to a queue, such as Volcano's PodGroup. None if the API has none."""

    @property
    def status_field(self) -> str:
        """The status field in which the quota object reports its usage."""

    def read(self, obj: Any, *, strict: bool) -> QueueSpec | None:
        """Return the tenant queue that the quota object *obj* describes, or None if it describes none.

        With *strict*, an ElasticQuota is read as scheduler-plugins reads it, so omitted CPU and memory count as 0. The
        queue's name must not depend on a field that an update can change.
        """

    def namespaces_named_by(self, spec: QueueSpec, /) -> Iterable[str]:
        """Return the namespaces that a queue names. A queue that is open to all namespaces names none."""

    def link_of(self, pod: Pod, /) -> str:
        """Return the name of the object, such as a PodGroup, that assigns a pod to a queue, or an empty string."""

    def leaf_of(self, pod: Pod, linked: Any, /) -> str:
        """Return the name of a pod's queue, or an empty string. *linked* is the pod's PodGroup, if it has one."""

    def needs_queue(self, name: str, /) -> bool:
        """Return True if pods that name this queue stay pending while it is missing, instead of running without one."""


class Fields:
    """Parses the fields of one quota object, and collects validation errors."""

    def __init__(self, kind: Kind[Any], obj: ApiObject) -> None:
        meta = obj.metadata
        self.source = ObjectReference(
            kind=kind.name.partition(".")[0],
            namespace=meta.namespace,
            name=meta.name,
            uid=meta.uid,
            api_version=kind.group_version,
        )
        self.faults: tuple[QueueSpecError, ...] = ()
        self._valid_limits: dict[str, int] = {}

    def fault(self, field: str, value: object, problem: str) -> None:
        if len(self.faults) < _MAX_ERRORS:
            self.faults += (QueueSpecError(self.source, field, str(value), problem),)

    def amounts(self, field: str, raw: Quantities | None) -> dict[str, int]:
        """Parse a resource list. An entry with an invalid name or quantity is reported and skipped."""
        found = {}
        for name, value in sorted((raw or {}).items()):
            resource = self._resource(field, name, is_limit=False)
            if resource and (number := self._amount(field, name, value, resource, "it is ignored")) is not None:
                found[resource] = number
        return found

    def limits(self, field: str, raw: Quantities | None) -> dict[str, int]:
        """Parse a list of resource limits. An invalid quantity counts as 0, so that a typo does not remove a limit."""
        replaced: dict[str, int] = {}  # for bad names and amounts
        for name, value in sorted((raw or {}).items()):
            if not (resource := self._resource(field, name, is_limit=True)):
                continue
            number = self._amount(field, name, value, resource, "it counts as 0")
            if number is not None and resource == quota_resource(name):
                self._valid_limits[resource] = number
            else:
                replaced[resource] = min(number or 0, replaced.get(resource, number or 0))
        lowest = {name: min(number, self._valid_limits.get(name, number)) for name, number in replaced.items()}
        return dict(sorted((self._valid_limits | lowest).items()))

    def _amount(self, field: str, name: str, value: object, resource: str, outcome: str) -> int | None:
        """Parse *value*, the quantity of the entry *name* in the resource list *field*, as an amount of *resource*.

        If the quantity is invalid or negative, record a validation error and return None. *outcome* ends the error
        message, and tells the user the consequence, such as "it is ignored".
        """
        try:
            nano = nano_value(str(value))
            problem = "must not be negative" if nano < 0 else ""
        except QuantityError:
            problem = "must be a quantity such as 500m, 2 or 4Gi"
        if problem:
            self.fault(f"{field}[{name}]", value, f"{problem}; {outcome}")
            return None
        return amount(resource, nano, saturates=True)

    def _resource(self, field: str, name: str, *, is_limit: bool) -> str:
        """Return the canonical resource name for a quota entry, or an empty string if the entry must be ignored.

        *name* is the entry's key in the resource list *field*. An unknown resource is reported and ignored. A name that
        selects a GPU model within a DeviceClass is reported too. In a limit (*is_limit*) it then applies to the whole
        class, and elsewhere it is ignored.
        """
        resource = quota_resource(name)
        if not _is_known(resource):
            self.fault(field, name, "is no resource that a pod can request; it is ignored")
            return ""
        of_class = plain_resource(resource)
        if not (model_in(resource) and of_class.endswith(CLASS_RESOURCE_SUFFIX)):
            return resource
        outcome = "it limits all devices of that class" if is_limit else "it is ignored"
        self.fault(field, name, f"names a model of a DeviceClass; {outcome}, so make a class for the model")
        return of_class if is_limit else ""

    def capped(self, field: str, guarantee: Demand) -> dict[str, int]:
        """Return *guarantee* with each amount capped at its limit, and report each excess. Call `limits` first.

        An invalid limit, which otherwise counts as 0, caps nothing, so that a typo cannot get running pods preempted.
        """
        limit = self._valid_limits
        for name, wanted in guarantee.items():
            if wanted > limit.get(name, wanted):
                problem = f"must not be above the limit; it counts as {quantity_text(name, limit[name])}"
                self.fault(f"{field}[{name}]", quantity_text(name, wanted), problem)
        return {name: min(wanted, limit.get(name, wanted)) for name, wanted in guarantee.items()}


def _is_known(resource: str) -> bool:
    if is_by_model(resource):
        return is_extended(resource) or (bool(model_in(resource)) and is_valid_for_model(resource))
    return resource in (CPU, MEMORY, EPHEMERAL_STORAGE, PODS) or is_device(resource) or is_scalar(resource)


def _shortened(text: str) -> str:
    return text if len(text) <= _MAX_SHOWN_CHARS else f"{text[:_MAX_SHOWN_CHARS]}..."
