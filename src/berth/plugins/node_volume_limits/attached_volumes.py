"""`AttachedVolumes`: the number of volumes and their limit, by node and CSI driver.

Events only mark pods and nodes as changed. They are counted again before the next use, so the cost of a decision does
not depend on the number of pods. A volume counts once per node, however many pods use it. An attached volume counts
even if no pod uses it.

Source: k8s pkg/scheduler/framework/plugins/nodevolumelimits/csi.go.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

import numpy as np

from berth.api.pod import Volume
from berth.api.storage import CsiNode, PersistentVolume, PersistentVolumeClaim, StorageClass, VolumeAttachment
from berth.cluster.cache import Cluster
from berth.cluster.columns import Amounts, Mask, Rows, grown
from berth.cluster.kinds import CSI_NODE, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, STORAGE_CLASS, VOLUME_ATTACHMENT
from berth.cluster.node_view import NodeView
from berth.cluster.objects import Follow, Objects
from berth.cluster.pods import PodInfo
from berth.cluster.volumes import ClaimUse, PodOnRow, claims_of
from berth.framework.status import PluginError
from berth.plugins.helpers.csi_migration import (
    BY_NAME,
    CsiSource,
    TranslationError,
    in_tree_driver,
    translate_persistent_volume,
    translate_volume,
)
from berth.plugins.helpers.storage import claim_not_found, not_owner, owns

NOT_INSTALLED: Final = -2
NO_LIMIT: Final = -1


class CountedVolume(NamedTuple):
    """A volume that counts toward the limit of a driver.

    Attributes:
        driver: the storage driver.
        handle: the driver's name for the volume; empty while there is only a claim.
        claim: ``namespace/name`` of that claim.
    """

    driver: str
    handle: str
    claim: str = ""


class MissingClaimError(Exception):
    """A claim of the pod that is to be placed does not exist."""


class OwnVolumes(NamedTuple):
    """The volumes of a pod, as far as its spec describes them without its claims.

    Attributes:
        disks: the disks named in the spec, as CSI volumes.
        uses: the claims.
        fault: the error for the first disk that cannot be translated to CSI; empty if there is none.
        num_before_fault: the number of claims in front of that disk.
    """

    disks: frozenset[CountedVolume]
    uses: tuple[ClaimUse, ...]
    fault: str
    num_before_fault: int


def own_volumes(pod: PodInfo) -> OwnVolumes:
    """The volumes in the spec. Cached by `note_own_volumes` if the pod names thousands of them."""
    known: OwnVolumes | None = pod.notes.get(OwnVolumes) if pod.is_large else None
    if known is not None:
        return known
    disks: set[CountedVolume] = set()
    uses: list[ClaimUse] = []
    for volume in pod.volumes:
        use = next(claims_of(pod.pod, (volume,)), None)
        if use is not None:
            uses.append(use)
            continue
        try:
            disk = _of_disk(volume)
        except TranslationError as error:
            fault = f"converting volume({volume.name}) from inline to csi: {error}"
            uses_behind = claims_of(pod.pod, pod.volumes)
            return OwnVolumes(frozenset(disks), tuple(uses_behind), fault, len(uses))
        if disk is not None:
            disks.add(disk)
    return OwnVolumes(frozenset(disks), tuple(uses), "", len(uses))


def note_own_volumes(pod: PodInfo) -> None:
    """Compute `own_volumes` once and cache the result."""
    pod.notes[OwnVolumes] = own_volumes(pod)


def countable_volumes(objects: Objects, pod: PodInfo, *, migrated: bool, is_new: bool) -> frozenset[CountedVolume]:
    """The volumes of a pod that count.

    Args:
        objects: claims, volumes and classes.
        pod: the pod.
        migrated: True if the node has a CSINode. Otherwise volumes of in-tree drivers do not count.
        is_new: True for the pod to schedule. Missing claims of other pods are ignored.

    Raises:
        MissingClaimError: a claim of the new pod does not exist.
        PluginError: a claim has no name or belongs to another pod, or a disk is malformed.
    """
    own = own_volumes(pod)
    found: set[CountedVolume] = set()
    for use in own.uses[: own.num_before_fault] if migrated else own.uses:
        claim = _claim_of(objects, pod, use, is_new=is_new)
        volume = None if claim is None else _of_claim(objects, claim, migrated=migrated)
        if volume is not None and volume.driver and (volume.handle or volume.claim):
            found.add(volume)
    if not migrated:
        return frozenset(found)
    if own.fault:
        raise PluginError(own.fault)
    return own.disks | found if found else own.disks


def _claim_of(objects: Objects, pod: PodInfo, use: ClaimUse, *, is_new: bool) -> PersistentVolumeClaim | None:
    if not use.name:
        raise PluginError("PersistentVolumeClaim had no name")
    namespace = pod.pod.metadata.namespace
    claim = objects.get(PERSISTENT_VOLUME_CLAIM, use.name, namespace)
    if claim is None:
        if is_new:
            raise MissingClaimError(f"looking up PVC {namespace}/{use.name}: {claim_not_found(use.name)}")
        return None
    if use.is_ephemeral and not owns(pod.pod, claim):
        raise PluginError(not_owner(pod.pod, claim))
    return claim


def _of_claim(objects: Objects, claim: PersistentVolumeClaim, *, migrated: bool) -> CountedVolume | None:
    name = claim.spec.volume_name
    volume = objects.get(PERSISTENT_VOLUME, name) if name else None
    if volume is not None:
        return _of_volume(volume, migrated=migrated)
    found = objects.get(STORAGE_CLASS, claim.class_name) if claim.class_name else None
    if found is None:
        return None
    in_tree = BY_NAME.get(found.provisioner)
    if in_tree is None:
        return CountedVolume(found.provisioner, "", claim.key)
    return CountedVolume(in_tree.csi_driver, "", claim.key) if migrated and in_tree.is_migrated else None


def _of_volume(volume: PersistentVolume, *, migrated: bool) -> CountedVolume | None:
    if volume.spec.csi is not None:
        return CountedVolume(volume.spec.csi.driver, volume.spec.csi.volume_handle)
    in_tree = in_tree_driver(volume.spec)
    if in_tree is None or not (migrated and in_tree.is_migrated):
        return None
    try:
        return _counted(translate_persistent_volume(volume))
    except TranslationError:
        return None


def _of_disk(volume: Volume) -> CountedVolume | None:
    in_tree = in_tree_driver(volume)
    if in_tree is None or not in_tree.is_migrated:
        return None
    found = _counted(translate_volume(volume))
    return found if found is not None and found.handle else None


def _counted(source: CsiSource | None) -> CountedVolume | None:
    return None if source is None else CountedVolume(source.driver, source.handle)


class AttachedVolumes:
    """Counts and limits by driver and row."""

    def __init__(self, cluster: Cluster) -> None:
        self._table, self._objects = cluster.table, cluster.objects
        self._capacity = 0
        self._limits: dict[str, Amounts] = {}
        self._used: dict[str, Amounts] = {}
        self._has_csi_node: Mask = np.zeros(0, dtype=np.bool_)
        self._is_limited: Mask = np.zeros(0, dtype=np.bool_)
        self._names: dict[int, str] = {}  # the nodes in the rows, at the last update
        self._membership = -1
        self._of_pod: dict[PodOnRow, frozenset[CountedVolume]] = {}
        self._users: dict[CountedVolume, dict[int, int]] = {}  # row -> number of pods that use the volume there
        self._faults: set[PodOnRow] = set()
        self._attached: dict[int, frozenset[CountedVolume]] = {}
        self._changed_pods: dict[PodOnRow, None] = {}
        self._changed_nodes: dict[str, None] = {}
        self._claims_of_volume: defaultdict[str, set[str]] = defaultdict(set)  # volume -> claims that name it
        self._attachments: defaultdict[str, dict[str, VolumeAttachment]] = defaultdict(dict)  # by node and name
        self._attached_to: defaultdict[str, set[str]] = defaultdict(set)  # volume -> nodes

    # -- reading -----------------------------------------------------------------------------------------------------

    def update(self) -> None:
        """Count the changed pods and nodes again. Call it before reading."""
        capacity = len(self._table.live)
        if capacity > self._capacity:
            self._grow(capacity)
        if self._table.membership != self._membership:
            self._note_new_nodes()
        for name in self._changed_nodes:
            row = self._table.row_of(name)
            if row is not None:
                self._update_node(row, name)
        self._changed_nodes.clear()
        for user in self._changed_pods:
            self._update_pod(user)
        self._changed_pods.clear()

    def update_in_steps(self) -> Iterator[None]:
        self._note_new_nodes()
        nodes, pods = self._changed_nodes, self._changed_pods
        self._changed_nodes, self._changed_pods = {}, {}
        for name in nodes:
            self._changed_nodes[name] = None
            self.update()
            yield
        for user in pods:
            if user not in self._of_pod:
                self._changed_pods[user] = None
                self.update()
            yield

    def limits(self, driver: str, rows: Rows) -> Amounts:
        """int64, shape (len(rows),): the limit of *driver*, or NO_LIMIT, or NOT_INSTALLED."""
        column = self._limits.get(driver)
        return np.full(len(rows), NOT_INSTALLED, dtype=np.int64) if column is None else column[rows]

    def used(self, driver: str, nodes: NodeView) -> Amounts:
        """int64: the number of volumes of *driver* on each node."""

        def count(rows: Rows) -> Amounts:
            return self._used[driver][rows] if driver in self._used else np.zeros(len(rows), dtype=np.int64)

        def uses(pod: PodInfo, row: int) -> list[tuple[CountedVolume, int]]:
            attached = self._attached.get(row, ())  # these count with and without users
            volumes = self._volumes_on(pod, row)
            return [
                (each, self._num_users(each, row)) for each in volumes if each.driver == driver and each not in attached
            ]

        return nodes.num_volumes((self, "used", driver), count, uses)

    def shared(self, volumes: frozenset[CountedVolume], nodes: NodeView) -> Amounts:
        """int64: the number of *volumes* that pods on each node use already."""

        def count(rows: Rows) -> Amounts:
            counts = np.zeros(self._capacity, dtype=np.int64)
            for volume in self._users.keys() & volumes:
                counts[list(self._users[volume])] += 1
            return counts[rows]

        def uses(pod: PodInfo, row: int) -> list[tuple[CountedVolume, int]]:
            return [(each, self._num_users(each, row)) for each in self._volumes_on(pod, row) & volumes]

        return nodes.num_volumes((self, "shared", volumes), count, uses)

    def has_csi_node(self, rows: Rows) -> Mask:
        return self._has_csi_node[rows]

    def check_pods(self, nodes: NodeView, among: Mask) -> None:
        """Check the volumes of the pods on the nodes that are *among* the given ones and have a limit.

        Raises:
            PluginError: the volumes of a pod cannot be counted.
        """
        if not self._faults and not nodes.is_what_if:
            return

        def count(rows: Rows) -> Amounts:
            counts = np.zeros(self._capacity, dtype=np.int64)
            for user in self._faults:
                counts[user.row] += 1
            return counts[rows]

        def uses(pod: PodInfo, row: int) -> list[tuple[str, int]]:
            """A faulty pod counts like a volume of its own, so that a what-if skips the nodes that have none."""
            return [(pod.uid, int(PodOnRow(row, pod.uid) in self._faults))] if self._is_faulty(pod) else []

        faulty = nodes.num_volumes((self, "faulty"), count, uses)
        for index in np.flatnonzero((faulty > 0) & among & self._is_limited[nodes.rows]).tolist():
            for pod in nodes.pods(index, self._table.volumes.pods(nodes.rows.item(index)).values()):
                countable_volumes(self._objects, pod, migrated=True, is_new=False)

    def _is_faulty(self, pod: PodInfo) -> bool:
        row = self._table.row_of(pod.pod.spec.node_name) if pod.volumes else None
        if row is not None and (user := PodOnRow(row, pod.uid)) in self._of_pod:
            return user in self._faults
        return self._counted(pod, migrated=True) is None

    def _num_users(self, volume: CountedVolume, row: int) -> int:
        return self._users.get(volume, _NOWHERE).get(row, 0)

    def _volumes_on(self, pod: PodInfo, row: int) -> frozenset[CountedVolume]:
        """The volumes that count for a pod that is on *row*, or is nominated for it."""
        known = self._of_pod.get(PodOnRow(row, pod.uid))
        return known or self._counted(pod, migrated=self._has_csi_node.item(row)) or _NO_VOLUMES

    def _counted(self, pod: PodInfo, *, migrated: bool) -> frozenset[CountedVolume] | None:
        """None if the volumes cannot be counted. `check_pods` reports the error."""
        if not pod.volumes:
            return _NO_VOLUMES
        try:
            return countable_volumes(self._objects, pod, migrated=migrated, is_new=False)
        except PluginError:
            return None

    # -- listening ---------------------------------------------------------------------------------------------------

    def follows(self) -> Sequence[Follow]:
        return (
            Follow(self._table.volumes.feed, self._pod_changed),
            Follow(PERSISTENT_VOLUME_CLAIM, self._claim_changed),
            Follow(PERSISTENT_VOLUME, self._volume_changed),
            Follow(STORAGE_CLASS, self._class_changed),
            Follow(CSI_NODE, self._csi_node_changed),
            Follow(VOLUME_ATTACHMENT, self._attachment_changed),
        )

    def _pod_changed(self, old: PodOnRow | None, new: PodOnRow | None) -> None:
        self._keep_up()
        if user := new or old:
            self._changed_pods[user] = None

    def _claim_changed(self, old: PersistentVolumeClaim | None, new: PersistentVolumeClaim | None) -> None:
        if old is not None and new is not None and _claim_fields(old) == _claim_fields(new):
            return
        if old is not None and old.spec.volume_name:
            self._claims_of_volume[old.spec.volume_name].discard(old.key)
        if new is not None and new.spec.volume_name:
            self._claims_of_volume[new.spec.volume_name].add(new.key)
        for claim in (old, new):
            if claim is not None:
                self._users_changed(claim.key)

    def _volume_changed(self, old: PersistentVolume | None, new: PersistentVolume | None) -> None:
        if old is not None and new is not None and _volume_fields(old) == _volume_fields(new):
            return
        volume = new or old
        if volume is None:
            return
        name = volume.metadata.name
        for claim in self._claims_of_volume.get(name, ()):
            self._users_changed(claim)
        self._changed_nodes.update(dict.fromkeys(self._attached_to.get(name, ())))

    def _users_changed(self, claim: str) -> None:
        self._keep_up()
        self._changed_pods.update(dict.fromkeys(self._table.volumes.users(claim)))

    def _class_changed(self, old: StorageClass | None, new: StorageClass | None) -> None:
        found = new or old
        if found is None or (old is not None and new is not None and old.provisioner == new.provisioner):
            return
        if not self._of_pod:  # no pod is counted yet, so a new plugin need not go through all claims for each class
            return
        for claim in self._objects.list(PERSISTENT_VOLUME_CLAIM):
            if claim.class_name == found.metadata.name and self._volume_of(claim) is None:
                self._users_changed(claim.key)

    def _volume_of(self, claim: PersistentVolumeClaim) -> PersistentVolume | None:
        return self._objects.get(PERSISTENT_VOLUME, claim.spec.volume_name)

    def _csi_node_changed(self, old: CsiNode | None, new: CsiNode | None) -> None:
        self._keep_up()
        self._changed_nodes.update((node.metadata.name, None) for node in (old, new) if node is not None)

    def _attachment_changed(self, old: VolumeAttachment | None, new: VolumeAttachment | None) -> None:
        if old is not None and new is not None and old.spec == new.spec:
            return
        self._keep_up()
        if old is not None:
            self._attachments[old.spec.node_name].pop(old.metadata.name, None)
        if new is not None:
            self._attachments[new.spec.node_name][new.metadata.name] = new
            volume = new.spec.source.persistent_volume_name
            if volume is not None:
                self._attached_to[volume].add(new.spec.node_name)
        self._changed_nodes.update((each.spec.node_name, None) for each in (old, new) if each is not None)

    # -- updating ----------------------------------------------------------------------------------------------------

    def _keep_up(self) -> None:
        """Count in batches, or the next pod with a volume would pay for all changes since the last one."""
        if len(self._changed_pods) + len(self._changed_nodes) >= _BATCH:
            self.update()

    def _grow(self, capacity: int) -> None:
        for driver, column in self._limits.items():
            wider = np.full(capacity, NOT_INSTALLED, dtype=np.int64)
            wider[: len(column)] = column
            self._limits[driver] = wider
        self._used = {driver: grown(column, capacity) for driver, column in self._used.items()}
        self._has_csi_node = grown(self._has_csi_node, capacity)
        self._is_limited = grown(self._is_limited, capacity)
        self._capacity = capacity

    def _note_new_nodes(self) -> None:
        """Mark new nodes as changed, also if they reuse a row."""
        names = {row: self._table.name(row) for row in self._table.live_rows().tolist()}
        self._changed_nodes.update((name, None) for row, name in names.items() if self._names.get(row) != name)
        self._names, self._membership = dict(names), self._table.membership

    def _update_node(self, row: int, name: str) -> None:
        csi_node = self._objects.get(CSI_NODE, name)
        drivers = {} if csi_node is None else {driver.name: driver.limit for driver in csi_node.spec.drivers}
        for driver in drivers:
            if driver not in self._limits:
                self._limits[driver] = np.full(self._capacity, NOT_INSTALLED, dtype=np.int64)
        for driver, column in self._limits.items():
            limit = drivers.get(driver, NOT_INSTALLED)
            column[row] = NO_LIMIT if limit is None else limit
        self._is_limited[row] = any(limit is not None for limit in drivers.values())
        if bool(self._has_csi_node[row]) is (csi_node is None):
            self._has_csi_node[row] = csi_node is not None
            self._changed_pods.update((PodOnRow(row, uid), None) for uid in self._table.volumes.pods(row))
        attached = frozenset(self._attached_volumes(name))
        before = self._attached.get(row, frozenset())
        if attached != before:
            for changed, sign in ((attached - before, 1), (before - attached, -1)):
                self._count([each for each in changed if not self._num_users(each, row)], row, sign)
        self._attached[row] = attached

    def _attached_volumes(self, node: str) -> Iterator[CountedVolume]:
        for attachment in self._attachments.get(node, {}).values():
            name = attachment.spec.source.persistent_volume_name
            volume = self._objects.get(PERSISTENT_VOLUME, name) if name else None
            if attachment.spec.attacher and volume is not None and volume.spec.csi is not None:
                yield CountedVolume(attachment.spec.attacher, volume.spec.csi.volume_handle)

    def _update_pod(self, user: PodOnRow) -> None:
        row = user.row
        info = self._table.volumes.pods(row).get(user.uid)
        volumes = _NO_VOLUMES if info is None else self._counted(info, migrated=self._has_csi_node.item(row))
        self._faults.discard(user)
        if volumes is None:
            self._faults.add(user)
            volumes = _NO_VOLUMES
        before = self._of_pod.pop(user, frozenset())
        if info is not None:
            self._of_pod[user] = volumes
        if volumes != before:
            self._remove_user(before, row)
            self._add_user(volumes, row)

    def _add_user(self, volumes: frozenset[CountedVolume], row: int) -> None:
        """Count one more user of *volumes* on *row*."""
        new: list[CountedVolume] = []
        for volume in volumes:
            users = self._users.get(volume)
            if users is None:
                self._users[volume] = {row: 1}
                new.append(volume)
            else:
                users[row] = users.get(row, 0) + 1
                if users[row] == 1:
                    new.append(volume)
        self._count(self._not_attached(new, row), row, 1)

    def _remove_user(self, volumes: frozenset[CountedVolume], row: int) -> None:
        """Count one user less of *volumes* on *row*."""
        gone: list[CountedVolume] = []
        for volume in volumes:
            users = self._users[volume]
            users[row] -= 1
            if not users[row]:
                del users[row]
                gone.append(volume)
                if not users:
                    del self._users[volume]
        self._count(self._not_attached(gone, row), row, -1)

    def _not_attached(self, volumes: list[CountedVolume], row: int) -> list[CountedVolume]:
        attached = self._attached.get(row)
        return [volume for volume in volumes if volume not in attached] if attached else volumes

    def _count(self, volumes: Collection[CountedVolume], row: int, sign: int) -> None:
        """Add (1) or subtract (-1) *volumes* from the totals of *row*."""
        for driver, many in Counter([volume.driver for volume in volumes]).items():
            column = self._used.get(driver)
            if column is None:
                column = self._used[driver] = np.zeros(self._capacity, dtype=np.int64)
            column[row] += sign * many


_BATCH: Final = 128
_NO_VOLUMES: Final = frozenset[CountedVolume]()
_NOWHERE: Final[Mapping[int, int]] = {}


def _claim_fields(claim: PersistentVolumeClaim) -> tuple[Any, ...]:
    """The fields of a claim that affect the counts."""
    return claim.metadata.uid, claim.metadata.owner_references, claim.spec.volume_name, claim.class_name


def _volume_fields(volume: PersistentVolume) -> tuple[Any, ...]:
    """The fields of a volume that affect the counts."""
    in_tree = in_tree_driver(volume.spec)
    return volume.spec.csi, None if in_tree is None else (getattr(volume.spec, in_tree.field), volume.metadata.labels)
