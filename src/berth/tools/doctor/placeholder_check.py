"""The check of `berth doctor` whether the API server takes Berth's placeholders as they are.

A review of permissions cannot tell, because admission may reject or change what RBAC allows.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final
from uuid import uuid4

import msgspec

from berth.api.meta import ObjectMeta
from berth.api.placeholders import PLACEHOLDER, is_placeholder, placeholder_for
from berth.api.pod import Container, Pod, PodSpec
from berth.api.requests import CPU, MEMORY, amount, pod_requests, quantity_text
from berth.kube.errors import ApiError, ForbiddenError
from berth.kube.session import Api
from berth.tools.doctor.doctor_report import failure_clause

_OTHER_SCHEDULER: Final = "default-scheduler"
_ANY_IMAGE: Final = "registry.k8s.io/pause:3.10"  # a placeholder's image is never pulled
_REQUESTS: Final = {CPU: 100, MEMORY: 128 * 2**20}  # a small pod, which ordinary limits of a namespace admit
LARGE: Final = {CPU: 64_000, MEMORY: 512 * 2**30}  # a pod that fills a large node
_HOST_PORT: Final = ("", "TCP", 8080)  # any port, since a dry run takes none


class _PodList(msgspec.Struct):
    items: list[Pod] | None = None


async def fault_of_placeholder(
    session: Api,
    namespace: str,
    profiles: Sequence[str],
    *,
    has_port: bool = False,
    requests: Mapping[str, int] = _REQUESTS,
) -> str:
    """Create a placeholder as a dry run. Returns a clause about the rejection or admission's changes, or "".

    *profiles* has the scheduler names of Berth.
    """
    spec = PodSpec(scheduler_name=profiles[0], containers=(Container(image=await _admitted_image(session)),))
    pod = Pod(metadata=ObjectMeta(namespace="berth", name="doctor", uid=str(uuid4())), spec=spec)
    ports = [_HOST_PORT] if has_port else []
    body = placeholder_for(pod, "node", requests, ports, namespace=namespace, scheduler_name=_OTHER_SCHEDULER)
    path = f"/api/v1/namespaces/{namespace}/pods?dryRun=All"
    try:
        answer = await session.request("POST", path, msgspec.json.encode(body))
    except ApiError as refusal:
        return failure_clause(refusal)
    changes = " and ".join(_changes(msgspec.json.decode(answer, type=Pod), profiles, has_port, requests))
    return changes and f"admission {changes}"


async def _admitted_image(session: Api) -> str:
    """Return the image of some pod of the cluster, so that a policy on registries does not reject the dry run."""
    try:
        pods = msgspec.json.decode(await session.request("GET", "/api/v1/pods?limit=1"), type=_PodList).items
    except ForbiddenError:  # the check of permissions reports that
        return _ANY_IMAGE
    return pods[0].spec.containers[0].image if pods else _ANY_IMAGE


def _changes(admitted: Pod, profiles: Sequence[str], has_port: bool, wanted: Mapping[str, int]) -> Iterator[str]:
    if not is_placeholder(admitted):
        yield f"removes the scheduling gate {PLACEHOLDER}"
    # Some providers rename pods to another profile of their kube-scheduler, which reserves the resources too.
    if (name := admitted.spec.scheduler_name) != _OTHER_SCHEDULER and name in profiles:
        yield f"changes the scheduler name from {_OTHER_SCHEDULER} to {name}, which is a profile of Berth"
    requests = {name: amount(name, nano) for name, nano in pod_requests(admitted).items() if nano}
    if requests != wanted:
        yield f"changes the requests from {_shown(wanted)} to {_shown(requests) or 'none'}"
    if has_port and not any(port.host_port for each in admitted.spec.containers for port in each.ports):
        yield "removes the host port"


def _shown(requests: Mapping[str, int]) -> str:
    return ",".join(f"{name}={quantity_text(name, number)}" for name, number in sorted(requests.items()))
