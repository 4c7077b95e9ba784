"""The output of `Scheduler.handle`: I/O that the caller must perform for the core, in the given order."""

from typing import Any, Final

import msgspec

from berth.api.meta import Condition, ObjectMeta, ObjectReference
from berth.api.pod import Pod
from berth.core.cluster.stores.objects import Kind
from berth.core.framework.user_plugin_messages import BackgroundCall
from berth.core.messages.extender_calls import ExtenderCall


class BindPod(msgspec.Struct, frozen=True):
    """Create the pod's Binding. The request is delayed while this replica is unsure that it is still the leader.

    The API server copies the *annotations* to the pod.
    """

    pod: Pod
    node_name: str
    annotations: dict[str, str] = {}


class PatchPodStatus(msgspec.Struct, frozen=True):
    """Change a pod's status. Nothing is sent if the status is already up to date.

    Attributes:
        pod: the newest known version.
        condition: the condition to set.
        nominated_node_name: the new nomination. Empty clears it, None leaves it.
        urgent: True if the patch is sent before purely informational patches.
        only_as_leader: True if the patch must fail while leadership is in doubt.
        follows_generation: True if the patch is sent even if only `observedGeneration` would change.
    """

    pod: Pod
    condition: Condition | None = None
    nominated_node_name: str | None = None
    urgent: bool = False
    only_as_leader: bool = False
    follows_generation: bool = False


class DeletePod(msgspec.Struct, frozen=True):
    """Delete a pod, if its UID still matches.

    If *by_eviction* is set, use the Eviction API, which respects PodDisruptionBudgets. Otherwise the result `REFUSED`
    means that the pod was certainly not deleted, and *is_dry_run* only asks whether the API server would delete it.
    *grace_period_s* replaces the pod's own grace period in a real deletion without the Eviction API.
    """

    pod: Pod
    by_eviction: bool = False
    is_dry_run: bool = False
    grace_period_s: int | None = None


class CreateObject(msgspec.Struct, frozen=True):
    """Create an object."""

    kind: Kind[Any]
    object: Any


class PatchObject(msgspec.Struct, frozen=True):
    """Send a JSON merge patch, or a *strategic* one. With *only_informs*, other writes take precedence."""

    kind: Kind[Any]
    metadata: ObjectMeta
    patch: dict[str, Any]
    subresource: str = ""
    strategic: bool = False
    only_informs: bool = False


class DeleteObject(msgspec.Struct, frozen=True):
    """Delete the object with this uid."""

    kind: Kind[Any]
    metadata: ObjectMeta


ObjectRequest = CreateObject | PatchObject | DeleteObject
WriteRequest = BindPod | PatchPodStatus | DeletePod | ObjectRequest


NO_ANSWER: Final = 0
"""The id of a `Write` whose result nobody waits for, and of an `Answered` that belongs to no request."""


class Write(msgspec.Struct, frozen=True):
    """Send a request to the API server, and report the result in an `Answered` event, unless *id* is `NO_ANSWER`."""

    id: int
    request: WriteRequest


class CallExtender(msgspec.Struct, frozen=True):
    """Send a request to an extender, and report the reply in an `Answered` event."""

    id: int
    call: ExtenderCall


class CancelWrite(msgspec.Struct, frozen=True):
    """Stop a write that the core no longer waits for."""

    id: int


class RecordEvent(msgspec.Struct, frozen=True):
    """Emit a Kubernetes Event. If *may_repeat* is set, the recorder aggregates repetitions into an event series."""

    regarding: Pod | ObjectReference
    type: str
    reason: str
    action: str
    note: str
    controller: str
    may_repeat: bool = True


class CallPlugin(msgspec.Struct, frozen=True):
    """Run a user plugin's code in the background, and report its result or exception in an `Answered` event.

    A `CancelWrite` with the same id cancels the call.
    """

    id: int
    call: BackgroundCall


Instruction = Write | CallExtender | CallPlugin | CancelWrite | RecordEvent
