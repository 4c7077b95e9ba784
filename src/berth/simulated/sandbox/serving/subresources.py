"""The pod subresources `binding` and `eviction`."""

from typing import Final

from berth.api.json_objects import JsonObject, section
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.storage.object_registry import (
    ObjectRegistry,
)
from berth.simulated.apiserver.storage.pod_writes import PodWrites
from berth.simulated.apiserver.storage.store import encode
from berth.simulated.sandbox.serving.calls import ApiResponse, Call, decode_body, options_from, success

# The errors of subresources that need a container or a signing key.
NOT_HOLLOW: Final = {
    "attach": "nothing runs in the hollow pods of this sandbox, so there is nothing to attach to",
    "exec": "nothing runs in the hollow pods of this sandbox, so no command can be run in them",
    "log": "the hollow pods of this sandbox write no logs",
    "portforward": "the hollow pods of this sandbox listen on no port",
    "token": "this sandbox issues no tokens",
}


class PodActions:
    """Answers the requests to bind and to evict the pods of one registry."""

    def __init__(self, registry: ObjectRegistry, minor: str) -> None:
        self._minor = minor
        self._writes = PodWrites(registry)

    def bind(self, call: Call, name: str) -> ApiResponse:
        """Assign a pod to a node.

        Args:
            call: a request whose body is a Binding.
            name: of the pod; empty to take it from the body (the form without a pod in the path).

        Raises:
            StatusError: 400, 404, or 409 if the pod is bound, gated or terminating, or a precondition fails.
        """
        binding = decode_body(call)
        metadata = section(binding, "metadata")
        target = section(binding, "target")
        name = name or metadata.get("name", "")
        if metadata.get("name", name) != name:
            raise errors.bad_request("name in URL does not match name in Binding object")
        if faults := _target_faults(target):
            text = str(faults[0]) if len(faults) == 1 else f"[{', '.join(map(str, faults))}]"
            raise errors.StatusError(500, "", text)
        bound = self._writes.bind((call.route.namespace, name), target["name"], metadata, dry_run=call.dry_run)
        return ApiResponse(201, encode(success(self._minor, bound, code=201)))

    def evict(self, call: Call) -> ApiResponse:
        """Delete a pod unless a disruption budget forbids it.

        Raises:
            StatusError: 404, 409 for a failed precondition, 429 if a budget is used up.
        """
        eviction = decode_body(call)
        name = section(eviction, "metadata").get("name", call.route.name)
        if name != call.route.name:
            raise errors.bad_request("name in URL does not match name in Eviction object")
        options = options_from(section(eviction, "deleteOptions"), call)
        evicted = self._writes.evict(call.key, options)
        return ApiResponse(201, encode(success(self._minor, evicted, code=201)))


def _target_faults(target: JsonObject) -> list[errors.FieldError]:
    faults = []
    if target.get("kind") not in (None, "", "Node"):
        faults.append(errors.unsupported("target.kind", target["kind"], ("Node", "<empty>")))
    if not target.get("name"):
        faults.append(errors.required("target.name"))
    return faults
