"""`VolumeUse`: an index of the pods with storage volumes, so that no volume plugin has to go through all pods.

Source: k8s pkg/scheduler/framework/types.go, ``NodeInfo.PVCRefCounts``.
"""

import logging
from collections.abc import Iterable, Iterator, Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

from berth.api.meta import PodUid
from berth.api.pod import Pod, Volume
from berth.cluster.columns import Mask
from berth.cluster.feeds import Feed
from berth.cluster.pods import PodInfo

_LOG = logging.getLogger(__name__)

_NO_USERS: Final[Mapping["PodOnRow", bool]] = MappingProxyType({})
_NO_PODS: Final[Mapping[PodUid, PodInfo]] = MappingProxyType({})


class PodOnRow(NamedTuple):
    """A pod on a node."""

    row: int
    uid: PodUid


class ClaimUse(NamedTuple):
    """The name of a claim in the pod's namespace, and the volume that uses it."""

    name: str
    volume: Volume

    @property
    def is_ephemeral(self) -> bool:
        return self.volume.persistent_volume_claim is None


def claims_of(pod: Pod, volumes: Iterable[Volume]) -> Iterator[ClaimUse]:
    """The claims among some volumes of *pod*.

    Source: k8s component-helpers/storage/ephemeral/ephemeral.go, ``VolumeClaimName``.
    """
    for volume in volumes:
        if volume.persistent_volume_claim is not None:
            yield ClaimUse(volume.persistent_volume_claim.claim_name, volume)
        elif volume.ephemeral is not None:
            yield ClaimUse(f"{pod.metadata.name}-{volume.name}", volume)


class VolumeUse:
    """Pods by row and by claim. Only the node table writes to it. Its feed reports `PodOnRow`."""

    def __init__(self) -> None:
        self._pods: dict[int, dict[PodUid, PodInfo]] = {}
        self._users: dict[str, dict[PodOnRow, bool]] = {}
        self._serials: dict[tuple[int, PodUid], int] = {}
        self._last_serial = 0
        self.with_disks: dict[PodOnRow, PodInfo] = {}
        self.feed = Feed(lambda: (PodOnRow(row, uid) for row, pods in self._pods.items() for uid in pods))

    def rows(self) -> Mapping[int, Mapping[PodUid, PodInfo]]:
        return self._pods

    def pods(self, row: int) -> Mapping[PodUid, PodInfo]:
        return self._pods.get(row, _NO_PODS)

    def serial(self, row: int, uid: PodUid) -> int:
        """A number for this stay of the pod on the row, which is never used again. 0 if the pod is not in the index."""
        return self._serials.get((row, uid), 0)

    def users(self, claim: str) -> Iterable[PodOnRow]:
        """The pods that use a claim, given as ``namespace/name``."""
        return self._users.get(claim, _NO_USERS)

    def is_mounted(self, claim: str, live: Mask) -> bool:
        """True if a pod on an existing node names the claim in its spec."""
        return any(named and live[user.row] for user, named in self._users.get(claim, _NO_USERS).items())

    def add(self, row: int, info: PodInfo) -> None:
        self._pods.setdefault(row, {})[info.uid] = info
        user = PodOnRow(row, info.uid)
        self._last_serial += 1
        self._serials[user] = row << 40 | self._last_serial  # pods in the order of rows are then quick to look up
        if info.has_disks:
            self.with_disks[user] = info
        for key, named in _claim_keys(info):
            users = self._users.setdefault(key, {})
            users[user] = users.get(user, False) or named
        self._publish(None, user, info)

    def remove(self, row: int, info: PodInfo) -> None:
        pods = self._pods[row]
        del pods[info.uid]
        if not pods:
            del self._pods[row]
        user = PodOnRow(row, info.uid)
        del self._serials[user]
        self.with_disks.pop(user, None)
        for key, _ in _claim_keys(info):
            users = self._users.get(key)
            if users is not None:
                users.pop(user, None)
                if not users:
                    del self._users[key]
        self._publish(user, None, info)

    def faults(self, pods: Iterable[tuple[int, PodInfo]]) -> list[str]:
        """The differences from an index that is built anew from rows and their pods."""
        fresh = VolumeUse()
        for row, info in pods:
            if info.volumes:
                fresh.add(row, info)
        faults = []
        if _uids(self) != _uids(fresh) or self.with_disks.keys() != fresh.with_disks.keys():
            faults.append("the pods with volumes are not those that are there")
        if self._users != fresh._users:
            faults.append("the users of claims are not those that are there")
        return faults

    def _publish(self, old: PodOnRow | None, new: PodOnRow | None, info: PodInfo) -> None:
        try:
            self.feed.publish(old, new)
        except Exception:  # noqa: BLE001 - the counts of the pod must not stop half-way
            _LOG.exception("a plugin failed to process the volumes of pod %s", info.uid)


def _uids(use: VolumeUse) -> dict[int, frozenset[PodUid]]:
    return {row: frozenset(pods) for row, pods in use.rows().items()}


def _claim_keys(info: PodInfo) -> Iterator[tuple[str, bool]]:
    """The keys of the pod's claims, and whether its spec names them."""
    namespace = info.pod.metadata.namespace
    for use in claims_of(info.pod, info.volumes):
        yield f"{namespace}/{use.name}", not use.is_ephemeral
