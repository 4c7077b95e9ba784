"""`ClusterView`: the scheduler's cache without the methods that change it.

Code outside the core gets the cache as this type, so the type checker rejects a call such as `assume` there. To ask
what would happen without some pods, such code uses `DryRunScheduler.suppose`.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any, Protocol

from berth.api.meta import NodeName, PodKey, PodUid
from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.requests import RequestRules
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.pods import PlacedPod, PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.cluster.reservations.preemptions import Preemptions
from berth.core.cluster.stores.assume_cache import AssumeCache
from berth.core.cluster.stores.device_claims import DeviceClaims
from berth.core.cluster.stores.device_classes import DeviceClasses
from berth.core.cluster.stores.objects import Objects
from berth.core.cluster.table.nodes import NodeTable


class NominationsView(Protocol):
    """The members of `Nominations` that only read."""

    def __len__(self) -> int: ...

    def node_of(self, uid: PodUid) -> NodeName | None: ...

    def info_of(self, uid: PodUid) -> PodInfo | None: ...

    def nodes(self) -> Collection[NodeName]: ...

    def pods(self) -> list[PodInfo]: ...

    def pods_on(self, node_name: str) -> list[PodInfo]: ...


class ReservationsView(Protocol):
    """The members of `NodeReservations` that only read."""

    def __iter__(self) -> Iterator[NodeReservation]: ...

    def virtual_pods(self) -> Iterator[PodInfo]: ...


class ClusterView(Protocol):
    """The members of `Cluster` that only read. They are documented there."""

    @property
    def table(self) -> NodeTable: ...

    @property
    def objects(self) -> Objects: ...

    @property
    def groups(self) -> Groups: ...

    @property
    def nominations(self) -> NominationsView: ...

    @property
    def reservations(self) -> ReservationsView: ...

    @property
    def preemptions(self) -> Preemptions: ...

    @property
    def unscheduled(self) -> Mapping[PodKey, Pod]: ...

    @property
    def placeholders(self) -> Mapping[PodKey, Pod]: ...

    @property
    def assumed_volumes(self) -> AssumeCache[Any]: ...

    @property
    def assumed_claims(self) -> AssumeCache[Any]: ...

    @property
    def device_claims(self) -> DeviceClaims: ...

    @property
    def device_classes(self) -> DeviceClasses: ...

    @property
    def rules(self) -> RequestRules: ...

    def attached[T](self, kind: Callable[[Any], T]) -> T: ...

    def info(self, pod: Pod) -> PodInfo: ...

    def placed(self, uid: PodUid) -> PlacedPod | None: ...

    def placed_pods(self) -> list[PlacedPod]: ...

    def pending(self, pod: Pod) -> Pod | None: ...

    def group_of(self, pod: Pod) -> Group | None: ...

    def node(self, name: str) -> Node | None: ...

    def is_assumed(self, uid: PodUid) -> bool: ...
