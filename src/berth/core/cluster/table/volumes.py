"""`VolumeUse`: an index of the pods with storage volumes, so that no volume plugin has to go through all pods.

Source: k8s pkg/scheduler/framework/types.go, ``NodeInfo.PVCRefCounts``.
"""

import logging
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from types import MappingProxyType
from typing import Final, NamedTuple

import numpy as np

from berth.api.meta import PodUid
from berth.api.pod import Pod, Volume
from berth.core.cluster.change_feed import Feed
from berth.core.cluster.columns import Amounts, Mask
from berth.core.cluster.pods import PodInfo

_LOG = logging.getLogger(__name__)

_NO_USERS: Final[Mapping[PodOnRow, bool]] = MappingProxyType({})
_NO_PODS: Final[Mapping[PodUid, PodInfo]] = MappingProxyType({})


class PodOnRow(NamedTuple):
    """Identifies a pod on a node, by the node's index in the node table (*row*) and the pod's UID."""

    row: int
    uid: PodUid


class ClaimUse(NamedTuple):
    """The name of a PVC in a pod's namespace, and the entry of the pod's `spec.volumes` that uses it."""

    name: str
    volume: Volume

    @property
    def is_ephemeral(self) -> bool:
        return self.volume.persistent_volume_claim is None


def claims_of(pod: Pod, volumes: Iterable[Volume]) -> Iterator[ClaimUse]:
    """Yield the PVC behind each of these *volumes* of *pod*, including the generated PVCs of ephemeral volumes.

    Source: k8s component-helpers/storage/ephemeral/ephemeral.go, ``VolumeClaimName``.
    """
    for volume in volumes:
        if volume.persistent_volume_claim is not None:
            yield ClaimUse(volume.persistent_volume_claim.claim_name, volume)
        elif volume.ephemeral is not None:
            yield ClaimUse(f"{pod.metadata.name}-{volume.name}", volume)


class VolumeUse:
    """An index of the bound and assumed pods that have PVCs or inline disks, by node and by PVC.

    Only the node table writes to it. Its `feed` notifies plugins of each such pod that is added or removed.
    """

    def __init__(self) -> None:
        self._pods: dict[int, dict[PodUid, PodInfo]] = {}
        self._users: dict[str, dict[str, dict[PodOnRow, bool]]] = {}  # by namespace and claim
        self._serials: dict[tuple[int, PodUid], int] = {}
        self._last_serial = 0
        self.with_disks: dict[PodOnRow, PodInfo] = {}
        self.feed = Feed(lambda: (PodOnRow(row, uid) for row, pods in self._pods.items() for uid in pods))

    def rows(self) -> Mapping[int, Mapping[PodUid, PodInfo]]:
        return self._pods

    def pods(self, row: int) -> Mapping[PodUid, PodInfo]:
        return self._pods.get(row, _NO_PODS)

    def serial(self, row: int, uid: PodUid) -> int:
        """Return the serial number of a pod with volumes on the node at index *row*, or 0 if it is not in the index.

        The number identifies the pod in NumPy arrays, as for `may_use`. Numbers are never reused.
        """
        return self._serials.get((row, uid), 0)

    def users(self, claim: str) -> Mapping[PodOnRow, bool]:
        """Return the pods that use the PVC ``namespace/name``, each mapped to whether its spec names the PVC.

        False means that the pod uses it only through a generic ephemeral volume.
        """
        namespace, _, name = claim.partition("/")
        return self._users.get(namespace, {}).get(name, _NO_USERS)

    def may_use(self, names: frozenset[str], serials: Amounts) -> Mask:
        """Return a mask of the pods that may use a PVC with one of these *names*, in any namespace.

        Pods are given by their `serial` numbers. A pod that is not in the index cannot be ruled out, and gets True.
        """
        users = [
            self._serials[user]
            for claims in self._users.values()
            for name in (names if len(names) < len(claims) else filter(names.__contains__, claims))
            for user in claims.get(name, ())
        ]
        known = np.sort(np.fromiter(chain((-1,), self._serials.values()), dtype=np.int64))
        is_unknown: Mask = known[known.searchsorted(serials, side="right") - 1] != serials
        return is_unknown | np.isin(serials, np.array(users, dtype=np.int64))

    def is_mounted(self, claim: str, live: Mask) -> bool:
        """Return True if a pod on an existing node references the PVC *claim* (``namespace/name``) by name.

        *live* tells, for each index in the node table, whether the node exists. Use through a generic ephemeral volume
        does not count.
        """
        return any(named and live[user.row] for user, named in self.users(claim).items())

    def add(self, row: int, info: PodInfo) -> None:
        self._pods.setdefault(row, {})[info.uid] = info
        user = PodOnRow(row, info.uid)
        self._last_serial += 1
        self._serials[user] = row << 40 | self._last_serial  # pods in the order of rows are then quick to look up
        if info.has_disks:
            self.with_disks[user] = info
        for use in claims_of(info.pod, info.volumes):
            users = self._users.setdefault(info.pod.metadata.namespace, {}).setdefault(use.name, {})
            users[user] = users.get(user, False) or not use.is_ephemeral
        self._publish(None, user, info)

    def remove(self, row: int, info: PodInfo) -> None:
        pods = self._pods[row]
        del pods[info.uid]
        if not pods:
            del self._pods[row]
        user = PodOnRow(row, info.uid)
        del self._serials[user]
        self.with_disks.pop(user, None)
        claims = self._users.get(namespace := info.pod.metadata.namespace, {})
        for use in claims_of(info.pod, info.volumes):
            users = claims.get(use.name)
            if users is not None:
                users.pop(user, None)
                if not users:
                    del claims[use.name]
        if not claims:
            self._users.pop(namespace, None)
        self._publish(user, None, info)

    def faults(self, pods: Iterable[tuple[int, PodInfo]]) -> list[str]:
        """Rebuild the index from all `(row, pod)` pairs, and describe each difference from this index."""
        fresh = VolumeUse()
        for row, info in pods:
            if info.volumes:
                fresh.add(row, info)
        errors = []
        if _uids(self) != _uids(fresh) or self.with_disks.keys() != fresh.with_disks.keys():
            errors.append("the pods with volumes are not those that are there")
        if self._users != fresh._users:
            errors.append("the users of claims are not those that are there")
        return errors

    def _publish(self, old: PodOnRow | None, new: PodOnRow | None, info: PodInfo) -> None:
        try:
            self.feed.publish(old, new)
        except Exception:  # noqa: BLE001 - the counts of the pod must not stop half-way
            _LOG.exception("a plugin failed to process the volumes of pod %s", info.uid)


def _uids(use: VolumeUse) -> dict[int, frozenset[PodUid]]:
    return {row: frozenset(pods) for row, pods in use.rows().items()}
