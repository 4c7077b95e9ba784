"""`Loads`: calculates what a pod takes from a quota.

A device counts under the resource of its class, and under the extended resource that the class provides. That holds
whether a pod gets it by a claim or by that extended resource, so a quota may use either name.

Source: k8s pkg/quota/v1/evaluator/core/resource_claims.go.
"""

from collections import Counter
from weakref import WeakKeyDictionary

from berth.api.dra import ALL, MAX_RESULTS, DeviceSubRequest, ExactDeviceRequest, ResourceClaim
from berth.api.pod import Pod
from berth.api.quotas import CLASS_RESOURCE_SUFFIX, class_resource, quota_resource
from berth.api.requests import PODS, is_extended
from berth.core.batch.quotas.tally import ClaimKey, Demand, Load, add
from berth.core.cluster.device_claims import DeviceClaims
from berth.core.cluster.device_classes import DeviceClasses
from berth.core.cluster.kinds import DEVICE_CLASS
from berth.core.cluster.objects import Objects
from berth.core.cluster.pods import PodInfo, PodSpecFacts


def is_device(resource: str) -> bool:
    return resource.endswith(CLASS_RESOURCE_SUFFIX) or is_extended(resource)


def claim_keys(pod: Pod) -> list[ClaimKey]:
    """Return the claims that a pod names, or that were generated for it. They need not exist."""
    if not pod.spec.resource_claims:
        return []
    generated = {entry.name: entry.resource_claim_name for entry in pod.status.resource_claim_statuses}
    names = (entry.resource_claim_name or generated.get(entry.name) for entry in pod.spec.resource_claims)
    return [(pod.metadata.namespace, name) for name in names if name]


class Loads:
    """Calculates loads from the cluster's present claims and device classes."""

    def __init__(self, objects: Objects, claims: DeviceClaims, classes: DeviceClasses) -> None:
        self._objects = objects
        self._claims = claims
        self._classes = classes
        self._shared: WeakKeyDictionary[PodSpecFacts, Load] = WeakKeyDictionary()

    def of(self, info: PodInfo) -> Load:
        """Return the load of a pod. Raises `QuantityError` if a request is no quantity."""
        load = self._shared.get(info.facts)
        if load is None:
            load = self._shared[info.facts] = Load(self._requests(info), {})
        if not info.pod.spec.resource_claims:
            return load
        return Load(load.own, {key: self.devices(key) for key in claim_keys(info.pod)})

    def devices(self, key: ClaimKey) -> Demand:
        """Return the devices that a claim has, or else the most that it can get."""
        claim = self._claims.get(key[1], key[0])
        if claim is None:
            return {}
        claim = self._claims.pending_allocation(claim.metadata.uid) or claim
        devices: dict[str, int] = {}
        for name, count in (_most(claim) if claim.status.allocation is None else _allocated(claim)).items():
            add(devices, dict.fromkeys(self._names_of_class(name), count))
        return devices

    def classes_changed(self) -> None:
        self._shared.clear()

    def _requests(self, info: PodInfo) -> Demand:
        own: dict[str, int] = {}
        for name, amount in info.taken.items():
            if amount > 0:
                device_class = self._classes.class_for(name)
                for resource in self._names_of_class(device_class) if device_class else (quota_resource(name),):
                    own[resource] = own.get(resource, 0) + amount
        own[PODS] = 1
        return own

    def _names_of_class(self, name: str) -> tuple[str, ...]:
        device_class = self._objects.get(DEVICE_CLASS, name)
        extended = None if device_class is None else device_class.spec.extended_resource_name
        if extended and self._classes.class_for(extended) == name:
            return extended, class_resource(name)
        return (class_resource(name),)


def _most(claim: ResourceClaim) -> Counter[str]:
    """Count the worst case by class, as ResourceQuota does. Only then no allocation can exceed a limit."""
    total: Counter[str] = Counter()
    for request in claim.spec.devices.requests:
        most: Counter[str] = Counter()
        if request.exactly is not None and not request.exactly.admin_access:
            most[request.exactly.device_class_name] = _most_of(request.exactly)
        for alternative in request.first_available:
            most[alternative.device_class_name] = max(most[alternative.device_class_name], _most_of(alternative))
        total += most
    return total


def _most_of(request: ExactDeviceRequest | DeviceSubRequest) -> int:
    return MAX_RESULTS if request.allocation_mode == ALL else max(1, request.count)


def _allocated(claim: ResourceClaim) -> Counter[str]:
    """Count the allocated devices by class. Access as an administrator takes no device from anybody."""
    classes = {}
    for request in claim.spec.devices.requests:
        if request.exactly is not None:
            classes[request.name] = request.exactly.device_class_name
        classes.update(
            (f"{request.name}/{alternative.name}", alternative.device_class_name)
            for alternative in request.first_available
        )
    results = claim.status.allocation.devices.results if claim.status.allocation else ()
    return Counter(
        classes[result.request] for result in results if result.request in classes and not result.admin_access
    )
