"""The extended-resource claim: it requests devices in place of extended resources that a node does not offer.

The scheduler creates it in PreBind. Its requests depend on the node.

Source: k8s pkg/scheduler/framework/plugins/dynamicresources/extendeddynamicresources.go; KEP-5004.
"""

from collections.abc import Mapping
from typing import Final

import msgspec

from berth.api.dra import (
    EXACT_COUNT,
    EXTENDED_RESOURCE_CLAIM,
    ClaimMeta,
    DeviceClaim,
    DeviceRequest,
    ExactDeviceRequest,
    ResourceClaim,
    ResourceClaimSpec,
)
from berth.api.meta import OwnerReference
from berth.api.pod import ExtendedResourceRequest, Pod
from berth.api.quantity import nano_value
from berth.api.requests import DEVICE_CLASS_PREFIX, amount, is_extended

UNNAMED: Final = "<extended-resources>"  # the name of the claim until it is created; no object can have it


class ExtendedRequests(msgspec.Struct, frozen=True):
    """The requests of an extended-resource claim, and the containers that use them."""

    requests: tuple[DeviceRequest, ...]
    mappings: tuple[ExtendedResourceRequest, ...]


class _Need(msgspec.Struct, frozen=True):
    """The devices that one container needs for one resource."""

    container: str
    request: str
    num_devices: int
    keeps_running: bool


def may_be_devices(resource: str) -> bool:
    """True if a device class may provide a resource of this name."""
    return is_extended(resource) or resource.startswith(DEVICE_CLASS_PREFIX)


def new_extended_claim(pod: Pod) -> ResourceClaim:
    """The claim for *pod*, without requests. Unlike upstream's, it has no ``blockOwnerDeletion``."""
    owner = OwnerReference(api_version="v1", kind="Pod", name=pod.metadata.name, uid=pod.uid, controller=True)
    metadata = ClaimMeta(
        name=UNNAMED,
        generate_name=f"{pod.metadata.name}-extended-resources-",
        namespace=pod.metadata.namespace,
        uid=f"{pod.uid}/extended-resources",
        annotations={EXTENDED_RESOURCE_CLAIM: "true"},
        owner_references=(owner,),
    )
    return ResourceClaim(metadata=metadata)


def with_requests(claim: ResourceClaim, extended: ExtendedRequests) -> ResourceClaim:
    return msgspec.structs.replace(claim, spec=ResourceClaimSpec(devices=DeviceClaim(requests=extended.requests)))


def extended_requests(pod: Pod, classes: Mapping[str, str], *, shares: bool = True) -> ExtendedRequests:
    """The requests for the resources in *classes*, which maps them to device classes. Raises `QuantityError`.

    Without *shares*, each init container gets devices of its own.
    """
    requests: list[DeviceRequest] = []
    mappings: list[ExtendedResourceRequest] = []
    for resource, class_name in sorted(classes.items()):
        counts, uses = _share_devices(_needs(pod, resource, shares=shares))
        for name, count in counts.items():
            exactly = ExactDeviceRequest(device_class_name=class_name, allocation_mode=EXACT_COUNT, count=count)
            requests.append(DeviceRequest(name=name, exactly=exactly))
        for container, name in uses:
            mappings.append(
                ExtendedResourceRequest(container_name=container, resource_name=resource, request_name=name)
            )
    return ExtendedRequests(tuple(sorted(requests, key=lambda request: request.name)), tuple(mappings))


def _needs(pod: Pod, resource: str, *, shares: bool) -> list[_Need]:
    needs = []
    for index, container in enumerate((*pod.spec.init_containers, *pod.spec.containers)):
        requests = container.resources.requests
        if resource in requests and (count := amount(resource, nano_value(requests[resource]))):
            name = f"container-{index}-request-{sorted(requests).index(resource)}"
            keeps_running = index >= len(pod.spec.init_containers) or container.is_sidecar or not shares
            needs.append(_Need(container.name, name, count, keeps_running))
    return needs


def _share_devices(needs: list[_Need]) -> tuple[dict[str, int], list[tuple[str, str]]]:
    """Plan the requests of a claim. Return the number of devices by request, and pairs of container and request.

    An init container borrows the devices of containers that start later. All init containers that need more share one
    extra request, which is named after the one that lacks most.
    """
    counts = {need.request: need.num_devices for need in needs if need.keeps_running}
    uses = [(need.container, need.request) for need in needs if need.keeps_running]
    extra_request = ""
    extra_count = 0
    for index, need in enumerate(needs):
        if need.keeps_running:
            continue
        missing = need.num_devices
        for later in needs[index:]:
            if later.keeps_running and missing > 0:
                uses.append((need.container, later.request))
                missing -= later.num_devices
        if missing > 0:
            uses.append((need.container, ""))
        if missing > extra_count:
            extra_request = need.request
            extra_count = missing
    if extra_count:
        counts[extra_request] = extra_count
    return counts, [(container, request or extra_request) for container, request in uses]
