"""The input of `Scheduler.handle`: watch events, timer ticks, results of I/O, and configuration reloads."""

import enum
from typing import Any

import msgspec

from berth.api.usage_history import SavedHistory
from berth.core.cluster.stores.objects import Kind
from berth.core.config.types import KubeSchedulerConfiguration
from berth.core.framework.profile import PluginRegistry
from berth.core.framework.user_plugin_messages import PermitDecided, PluginChanged


class ObjectUpdated(msgspec.Struct, frozen=True):
    """An API object was added or updated. If it was recreated with a new UID, send `ObjectDeleted` first."""

    kind: Kind[Any]
    object: Any


class ObjectDeleted(msgspec.Struct, frozen=True):
    """An object is gone. If the watch missed the deletion, *object* is an older version."""

    kind: Kind[Any]
    object: Any


class ScheduleOne(msgspec.Struct, frozen=True):
    """Run one scheduling cycle. A standby replica never gets this event, and therefore makes no API writes."""


class Tick(msgspec.Struct, frozen=True):
    """Run expired timers and periodic work. Send this event when the clock reaches `Scheduler.wake_at_s`."""


class Stopping(msgspec.Struct, frozen=True):
    """The process is shutting down.

    No further gang starts binding, because it might be left partially bound, and Berth deletes its placeholder pods. If
    *has_successor* is set, as with leader election, the placeholders of preemptors stay for the next leader.
    """

    has_successor: bool = False


class KindsStale(msgspec.Struct, frozen=True):
    """The watches of exactly these *kinds* may have missed changes. The pods that need one of them are held."""

    kinds: frozenset[Kind[Any]]


class HistoryLoaded(msgspec.Struct, frozen=True):
    """Restore the tenants' historical usage, which a previous leader saved for fair sharing."""

    pasts: SavedHistory


class WriteResult(enum.Enum):
    """How a write ended, after all retries."""

    OK = "ok"
    GONE = "gone"  # there is no such object
    CONFLICT = "conflict"  # the object has another version or uid, or the pod has another node
    REFUSED = "refused"  # the API server answered with another error
    FAILED = "failed"  # the API server is overloaded or out of reach, or we may not write
    NODE_CHANGED = "node_changed"  # a binding was given up, because its node became unsuitable during an outage


class Answered(msgspec.Struct, frozen=True):
    """A `Write`, a `CallExtender` or a `CallPlugin` has completed.

    Attributes:
        id: the id of that instruction.
        result: whether the instruction succeeded, or how it failed.
        message: the API server's message for an error, as events and conditions quote it.
        error: the same with the HTTP status, for the log.
        object: the new version after a creation or a plain merge patch; the reply of an extender.
    """

    id: int
    result: WriteResult = WriteResult.OK
    message: str = ""
    error: str = ""
    object: Any = None


class Delayed(msgspec.Struct, frozen=True):
    """The `Write` with this id is slow. A slow binding stops counting towards the limit on parallel bindings."""

    id: int


class ConfigProposed(msgspec.Struct, frozen=True):
    """Begin a configuration reload. `Reconfigured` later commits the reload, or `ConfigWithdrawn` aborts it."""

    config: KubeSchedulerConfiguration
    registry: PluginRegistry


class ReconfigureStep(msgspec.Struct, frozen=True):
    """Do the next short step of a change of configuration.

    Send it while `Scheduler.is_reconfiguring`. If a proposed profile cannot be built, `handle` raises `ConfigError`.
    """


class Reconfigured(msgspec.Struct, frozen=True):
    """Switch to the proposed configuration. Send this only once `Scheduler.is_reconfiguring` is False."""


class ConfigWithdrawn(msgspec.Struct, frozen=True):
    """Drop the proposed configuration."""


ConfigEvent = ConfigProposed | ReconfigureStep | Reconfigured | ConfigWithdrawn


class Difference(msgspec.Struct, frozen=True):
    """The scheduler cache and an informer's store disagree about an object.

    `Scheduler.differences` produces this event. Passing it to `Scheduler.handle` corrects the cache.
    """

    label: str
    kind: Kind[Any]
    object: Any


class AuditEnded(msgspec.Struct, frozen=True):
    """The periodic comparison of the scheduler cache with the informers' stores has finished."""


RareEvent = (
    Delayed
    | Stopping
    | KindsStale
    | HistoryLoaded
    | ConfigEvent
    | PluginChanged
    | PermitDecided
    | Difference
    | AuditEnded
)
CoreEvent = ObjectUpdated | ObjectDeleted | ScheduleOne | Tick | Answered | RareEvent
