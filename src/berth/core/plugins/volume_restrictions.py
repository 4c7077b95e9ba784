"""VolumeRestrictions: some disks can be used only once per node, and some claims only by one pod.

Two pods on a node conflict if their specs name the same GCE, AWS, iSCSI or Ceph disk. Except on AWS, they may share it
if both only read. A claim with the access mode ReadWriteOncePod is unavailable while a pod on any node uses it.

Source: k8s pkg/scheduler/framework/plugins/volumerestrictions/volume_restrictions.go.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any, Final

import msgspec
import numpy as np

from berth.api.pod import Pod, Volume
from berth.api.storage import READ_WRITE_ONCE_POD
from berth.core.cluster.columns import Amounts, Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import PERSISTENT_VOLUME_CLAIM
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.table.volumes import claims_of
from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.events import NODE_ADD, Action, ClusterEvent, Hint, Keys, Registration, Resource, Topic
from berth.core.framework.handle import Handle
from berth.core.framework.interface import ALL_NODES, SKIP_FILTER, PreFilterResult, Rejections, Scope
from berth.core.framework.status import Status, unresolvable, unschedulable
from berth.core.plugins.helpers.hints import assigned_pod, required
from berth.core.plugins.helpers.storage import CLAIMS, claim_keys, claim_not_found, hint_for_named_claim

REASON_DISK: Final = "node(s) had no available disk"
REASON_CLAIM: Final = (
    "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod"
)
_DISK: Final = 1
_CLAIM: Final = 2


_Identity = tuple[str, ...]


class Disks(msgspec.Struct, frozen=True):
    """The disks that a pod's spec names directly, without claims.

    Attributes:
        named: the identities of the disks.
        written: the identities of the disks that are not mounted read-only.
    """

    named: frozenset[_Identity]
    written: frozenset[_Identity]

    def conflict_with(self, other: Disks) -> bool:
        """True if both pods name the same disk and cannot share it on one node."""
        return not (self.written.isdisjoint(other.named) and self.named.isdisjoint(other.written))


_NO_DISKS: Final = Disks(frozenset(), frozenset())


class _Exclusive(msgspec.Struct, frozen=True):
    """The volumes that the pod cannot share.

    Attributes:
        disks: the disks in its spec.
        claims: the names of its ReadWriteOncePod claims.
        num_in_use: the number of these claims that other pods use.
    """

    disks: Disks
    claims: frozenset[str]
    num_in_use: int

    def conflicts_with(self, other: PodInfo) -> bool:
        return self.disks.conflict_with(disks_of(other))

    def shared_with(self, other: PodInfo) -> int:
        """Return how many of these claims *other* names too. Upstream ignores the namespace here."""
        return sum(name in self.claims for name in _named_claims(other))


_STATE: Final = StateKey[_Exclusive]("PreFilterVolumeRestrictions", missing='cannot read "{}" from cycleState')


def disks_of(pod: PodInfo) -> Disks:
    """Return the disks that a pod names. A huge pod keeps the result, because each later pod with a disk reads it."""
    if not pod.is_large:
        return _disks(pod.volumes)
    known: Disks = pod.notes.get(Disks) or pod.notes.setdefault(Disks, _disks(pod.volumes))
    return known


def _disks(volumes: Iterable[Volume]) -> Disks:
    named: set[_Identity] = set()
    written: set[_Identity] = set()
    for volume in volumes:
        for disk, read_only in _identities(volume):
            named.add(disk)
            if not read_only:
                written.add(disk)
    return Disks(frozenset(named), frozenset(written)) if named else _NO_DISKS


def _identities(volume: Volume) -> Iterator[tuple[_Identity, bool]]:
    """The identities of the disk behind a volume, each with its read-only flag. A Ceph volume has one for each monitor.

    Source:
        k8s pkg/scheduler/framework/plugins/volumerestrictions/volume_restrictions.go, ``isVolumeConflict``.
    """
    if volume.gce_persistent_disk:
        yield ("gce", volume.gce_persistent_disk.pd_name), volume.gce_persistent_disk.read_only
    elif volume.aws_elastic_block_store:
        yield ("aws", volume.aws_elastic_block_store.volume_id), False
    elif volume.iscsi:
        yield ("iscsi", volume.iscsi.iqn), volume.iscsi.read_only
    elif volume.rbd:
        for monitor in volume.rbd.monitors:
            yield ("rbd", volume.rbd.pool, volume.rbd.image, monitor), volume.rbd.read_only


class VolumeRestrictions:
    """Compares the pod's disks and claims with the volumes of other pods."""

    name = "VolumeRestrictions"
    scope = Scope.CLUSTER

    def __init__(self, handle: Handle) -> None:
        self._table = handle.cluster.table
        self._objects = handle.cluster.objects
        self._assigned_pod = assigned_pod(handle.behaviours)
        self._rejections = {_DISK: unschedulable(REASON_DISK), _CLAIM: unschedulable(REASON_CLAIM)}

    def kinds(self) -> Sequence[Kind[Any]]:
        return (PERSISTENT_VOLUME_CLAIM,)

    def events_to_register(self) -> Sequence[Registration]:
        return (
            Registration(ClusterEvent(self._assigned_pod, Action.DELETE), _hint_for_deleted_pod, _VOLUMES),
            Registration(NODE_ADD),
            Registration(ClusterEvent(Resource.PERSISTENT_VOLUME_CLAIM, Action.ADD), hint_for_named_claim, CLAIMS),
        )

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        if not pod.volumes:
            return SKIP_FILTER
        exclusive: set[str] = set()
        namespace = pod.pod.metadata.namespace
        for name in _named_claims(pod):
            claim = self._objects.get(PERSISTENT_VOLUME_CLAIM, name, namespace)
            if claim is None:
                return PreFilterResult(unresolvable(claim_not_found(name)))
            if READ_WRITE_ONCE_POD in claim.spec.access_modes:
                exclusive.add(name)
        live = self._table.live
        num_in_use = sum(self._table.volumes.is_mounted(f"{namespace}/{name}", live) for name in exclusive)
        disks = disks_of(pod)
        if not disks.named and not num_in_use:
            return SKIP_FILTER
        state.write(_STATE, _Exclusive(disks, frozenset(exclusive), num_in_use))
        return ALL_NODES

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del pod
        wanted = state.read(_STATE)
        codes: Rejections = np.zeros(len(nodes.rows), dtype=np.int16)
        if wanted.claims:
            may_use = partial(self._table.volumes.may_use, wanted.claims)
            codes[wanted.num_in_use + nodes.change_of_users((self, _CLAIM), wanted.shared_with, may_use) > 0] = _CLAIM
        if wanted.disks.named:
            disk_users = nodes.total(
                (self, _DISK), partial(_num_conflicts, self._table, wanted), wanted.conflicts_with, by_family=True
            )
            codes[disk_users > 0] = _DISK
        return codes

    def rejection(self, code: int) -> Status:
        return self._rejections[code]


def _num_conflicts(table: NodeTable, wanted: _Exclusive, rows: Rows) -> Amounts:
    """Return for each node the number of its pods that have a conflicting disk, as int64."""
    counts = np.zeros(len(table.live), dtype=np.int64)
    for user, pod in table.volumes.with_disks.items():
        if wanted.conflicts_with(pod):
            counts[user.row] += 1
    return counts[rows]


def _named_claims(pod: PodInfo) -> list[str]:
    return [claim.claim_name for each in pod.volumes if (claim := each.persistent_volume_claim) is not None]


def _volume_keys(pod: Pod) -> Keys:
    return [*claim_keys(pod), *_disks(pod.spec.volumes).named]


_VOLUMES: Final = Topic(lambda old, _new: _volume_keys(required(Pod, old)), lambda pod: _volume_keys(pod.pod))


def _hint_for_deleted_pod(pod: PodInfo, old: Any, new: Any) -> Hint:
    del new
    gone = required(Pod, old)
    if gone.metadata.namespace != pod.pod.metadata.namespace:
        return Hint.SKIP
    mine = disks_of(pod)
    if mine.named and mine.conflict_with(_disks(gone.spec.volumes)):
        return Hint.QUEUE
    names = frozenset(_named_claims(pod))
    shares = any(use.name in names for use in claims_of(gone, gone.spec.volumes) if not use.is_ephemeral)
    return Hint.QUEUE if shares else Hint.SKIP
