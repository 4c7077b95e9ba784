"""The features, errors, devices and requests that all parts of the allocator share.

Source: k8s dynamic-resource-allocation/structured/internal/types.go.
"""

from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from berth.api.dra import Device, DeviceClass, DeviceSubRequest, ExactDeviceRequest, ResourceClaim, ResourceSlice
from berth.core.cluster.stores.device_claims import Ceilings
from berth.core.config.features import Behaviours
from berth.core.framework.handle import Handle
from berth.core.framework.status import PluginError
from berth.core.plugins.dynamic_resources.cel import CelDevice


class AllocationError(PluginError):
    """A claim, a class or a slice is invalid, or a search took too long. The attempt ends."""


class InvalidPoolsError(AllocationError):
    """No devices were found on a node that has invalid or incomplete pools. Other nodes may fit."""


class AllocatorFeatures(msgspec.Struct, frozen=True, kw_only=True):
    """The feature gates and behaviours that the allocator reads."""

    admin_access: bool
    prioritized_list: bool
    partitionable_devices: bool
    device_taints: bool
    taint_rules: bool
    binding_conditions: bool
    consumable_capacity: bool
    fractional_capacity: bool  # ranges of capacities may have thousandths
    list_attributes: bool  # constraints read lists
    lists_in_selectors: bool
    optional_node_operations: bool
    is_basic: bool  # upstream would choose an allocator that knows neither capacity requests nor binding conditions
    behaviours: Behaviours

    @property
    def reads_skipped_operations(self) -> bool:
        """True unless ``skipNodeOperations`` of slices is ignored."""
        return self.optional_node_operations or self.behaviours.dra_refuses_fields_without_gate

    @classmethod
    def of(cls, handle: Handle) -> AllocatorFeatures:
        on = handle.gates.enabled
        behaviours = handle.behaviours
        has_rules = on("DRADeviceTaintRules") or behaviours.dra_early_device_taints
        binding_conditions = on("DRADeviceBindingConditions") and on("DRAResourceClaimDeviceStatus")
        return cls(
            admin_access=on("DRAAdminAccess"),
            prioritized_list=on("DRAPrioritizedList"),
            partitionable_devices=on("DRAPartitionableDevices"),
            device_taints=on("DRADeviceTaints"),
            taint_rules=on("DRADeviceTaints") and has_rules,
            binding_conditions=binding_conditions,
            consumable_capacity=on("DRAConsumableCapacity"),
            fractional_capacity=on("DRAFractionalCapacityRange"),
            list_attributes=on("DRAListTypeAttributes") and not behaviours.dra_early_list_attributes,
            lists_in_selectors=on("DRAListTypeAttributes") or not behaviours.dra_early_list_attributes,
            optional_node_operations=on("DRAOptionalNodeOperations"),
            is_basic=behaviours.dra_basic_allocator and not (binding_conditions or on("DRAConsumableCapacity")),
            behaviours=behaviours,
        )


class PoolId(NamedTuple):
    """The name of a resource pool."""

    driver: str
    pool: str

    def __str__(self) -> str:
        return "/".join(self)


class DeviceId(NamedTuple):
    """The name of a device."""

    driver: str
    pool: str
    device: str

    def __str__(self) -> str:
        return "/".join(self)


class DeviceInfo(msgspec.Struct, frozen=True, eq=False):
    """A device in its slice."""

    id: DeviceId
    device: Device
    slice: ResourceSlice
    cel: CelDevice
    is_shareable: bool  # several claims can consume parts of its capacity


class RequestInfo(msgspec.Struct, frozen=True, eq=False):
    """An exact request or a subrequest of a claim, with its device class."""

    claim: int  # index among the claims that are allocated together
    request: str
    rank: int | None  # index in firstAvailable; None for an exact request
    spec: ExactDeviceRequest | DeviceSubRequest
    device_class: DeviceClass | None  # None if it does not exist
    admin_access: bool | None = None
    ceiling: int | None = None  # the most devices that a quota allows

    @property
    def name(self) -> str:
        return self.spec.name if isinstance(self.spec, DeviceSubRequest) else self.request

    @property
    def full_name(self) -> str:
        return self.request if self.rank is None else f"{self.request}/{self.name}"


class ClaimRequests(msgspec.Struct, frozen=True, eq=False):
    """The claims that are allocated together."""

    claims: tuple[ResourceClaim, ...]
    requests: list[list[list[RequestInfo]]]  # by claim, request and subrequest; an exact request is a list of one
    key: bytes  # claims with equal keys get the same devices
    valid: set[int] = msgspec.field(default_factory=set)  # indices of claims whose checks pass on every node

    def within(self, ceilings: Ceilings) -> ClaimRequests:
        """The same claims with *ceilings*, and without the subrequests that these rule out."""

        def allowed(infos: list[RequestInfo]) -> list[RequestInfo]:
            name = self.claims[infos[0].claim].metadata.name if infos else ""
            capped = (replace(info, ceiling=ceilings.get((name, info.full_name))) for info in infos)
            return [info for info in capped if info.ceiling != 0]

        requests = [list(map(allowed, claim)) for claim in self.requests]
        facts = [[(info.rank, info.ceiling) for info in infos] for claim in requests for infos in claim]
        return ClaimRequests(self.claims, requests, self.key + msgspec.json.encode(facts))

    def without_first(self, count: int) -> ClaimRequests:
        """The same claims without the first *count* subrequests of each request. The last subrequest always stays."""
        requests = [[each[count:] or each[-1:] for each in claim] for claim in self.requests]
        return self if requests == self.requests else ClaimRequests(self.claims, requests, self.key + bytes([count]))
