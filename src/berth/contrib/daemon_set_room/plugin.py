"""The filter of DaemonSetRoom.

A node keeps room for a missing DaemonSet pod only while all of these hold:

- The node's wait for that pod has not ended; see `waits`.
- The DaemonSet's pod fits on the node. Otherwise the node keeps only what the last pod has freed; see `handovers`.
- The pod that is being scheduled has no higher priority, as with a nominated pod.

The plugin takes no part in the searches for victims and for nodes to reserve. It would take a victim for a missing pod,
and a wait of minutes would cause extra evictions or end a reservation of hours.

While no node keeps room, Berth does not call the plugin until a node, a DaemonSet or one of its pods changes.
"""

import asyncio
import math
from collections.abc import Collection, Sequence
from contextlib import closing
from datetime import datetime
from hashlib import blake2b
from typing import Final

import numpy as np
from numpy.typing import NDArray

from berth.contrib.daemon_set_room.daemons import Daemon, pod_requests, read_daemon, states_of
from berth.contrib.daemon_set_room.observation import Floats, Observation
from berth.contrib.daemon_set_room.reports import Reports
from berth.contrib.daemon_set_room.room import Claim, room_in_the_way
from berth.contrib.daemon_set_room.waits import Waits
from berth.v1 import (
    SKIP,
    Answer,
    Args,
    Duration,
    Node,
    Nodes,
    Object,
    Permission,
    Plugin,
    Pod,
    Refusals,
    Watch,
    not_before,
)

REASON: Final = "node(s) kept room for a DaemonSet's pod"
"""Everyone who may read the rejected pod sees this text, so it names no DaemonSet."""

_DIGEST_BYTES: Final = 6  # `Nodes.cached` stores float64, which is exact up to 53 bits
_LONGEST_KEEP_S: Final = 3600  # a healthy controller needs seconds, and a broken DaemonSet idles nodes for this long
_USUAL_RESOURCES: Final = ("cpu", "memory", "pods")  # an old pod may request them although no template does


class DaemonSetRoomArgs(Args, frozen=True):
    """The arguments of DaemonSetRoom.

    Attributes:
        keep_for: how long a node waits for a DaemonSet's pod. The default lets a rate-limited controller serve a
            large scale-up, and a controller manager fail over.
    """

    keep_for: Duration = Duration.parse("2m")

    def __post_init__(self) -> None:
        if not 1 <= self.keep_for.seconds <= _LONGEST_KEEP_S:
            raise ValueError("keepFor must be between 1s and 1h")


class DaemonSetRoom(Plugin):
    """Rejects the nodes on which a pod would take the room of a DaemonSet pod that has not arrived yet."""

    looks_at = "pods"
    ignorable = True  # the room is a convenience, which is not worth a failed pod
    skips_what_ifs = True
    run_only_reports = True  # without `run`, the next attempt notices the same changes
    args: DaemonSetRoomArgs
    daemon_sets = Watch("apps/v1", "daemonsets", if_forbidden="DaemonSetRoom keeps no room for their pods")
    classes = Watch(
        "scheduling.k8s.io/v1", "priorityclasses", if_forbidden="DaemonSetRoom assumes the priority 0 for DaemonSets"
    )
    posts_events = Permission("events.k8s.io/v1", "events", "create")

    def __init__(self) -> None:
        self.waits = Waits()
        self._objects: tuple[Object, ...] = ()
        self._read: dict[tuple[str, str], tuple[object, Daemon | None]] = {}
        self._daemons: tuple[Daemon, ...] = ()
        self._uids: tuple[tuple[str, str, str], ...] = ()
        self._generations: tuple[int, ...] = ()
        self._resources: tuple[str, ...] = ()
        self._presence_inputs: object = ()

    def pre_filter(self, pod: Pod) -> Answer:
        """Update the waits of all nodes. The filter cannot, because it does not see nodes that are full."""
        waits = self._current_waits()
        if not self.is_dry_run():
            self._keep(waits)
        if not waits.running:
            self.skip_until_change()
        claims = self._claims(pod, waits)
        pod.memo[Claim] = claims
        return None if claims else SKIP

    def filter_nodes(self, pod: Pod, nodes: Nodes) -> Refusals:
        ends_s = np.full(len(nodes), math.inf)
        for room in room_in_the_way(pod, nodes, pod.memo.get(Claim, ())):
            np.minimum(ends_s, room.ends_s, out=ends_s, where=room.ends_s > 0)
        # A pod that has preempted for a node must keep that node, or it would evict more pods elsewhere.
        if (nominated := pod.status.nominated_node_name) and nominated in (names := nodes.names):
            ends_s[names.index(nominated)] = math.inf
        return {not_before(end_s, REASON): ends_s == end_s for end_s in np.unique(ends_s[ends_s < math.inf]).tolist()}

    async def run(self) -> None:
        """Follow the cluster even while no pod is pending, and report the DaemonSets whose pods do not come."""
        keep_for_s = self.args.keep_for.seconds
        with closing(Reports(self.api, keep_for_s)) as reports:
            while True:
                self._keep(self._current_waits())
                counts = np.count_nonzero(self.waits.due_s <= self.now(), axis=1).tolist()
                await reports.update(self._daemons, counts, self.now())
                await asyncio.sleep(keep_for_s / 2)

    def daemons_in_the_way(self, pod: Pod, node_names: frozenset[str]) -> list[Daemon]:
        """Return the DaemonSets whose room keeps the pod off any of these nodes, for `kubectl why`."""
        nodes = self.nodes
        is_asked = np.array([name in node_names for name in nodes.names], dtype=np.bool_)
        kept = room_in_the_way(pod, nodes, self._claims(pod, self._current_waits()))
        return [room.daemon for room in kept if room.ends_s[is_asked].any()]

    def _keep(self, waits: Waits) -> None:
        if waits.overdue_uids() != self.waits.overdue_uids():
            self.changed()  # the room comes or goes on nodes that have not changed themselves
        self.waits = waits

    def _current_waits(self) -> Waits:
        self._read_daemon_sets()
        seen = self._observation()
        # Reading the time makes cached results expire each second, so a cluster without waits avoids that.
        has_wait_ended = self.waits.next_end_s < math.inf and self.waits.next_end_s <= self.now()
        if self.waits.seen.equals(seen) and not has_wait_ended:
            return self.waits
        version = self._presence_inputs, self._resources
        amounts = self.nodes.cached(self._pod_requests, version, only_daemon_pods=True)
        requests = dict(zip(self._resources, amounts, strict=True))
        return self.waits.after_seeing(seen, requests, self._fits, self.now(), self.args.keep_for.seconds)

    def _observation(self) -> Observation:
        nodes = self.nodes
        ids, versions, created_s = nodes.cached(_identify, only_daemon_pods=True)
        states = nodes.cached(self._states, self._presence_inputs, only_daemon_pods=True)
        return Observation(self._uids, self._generations, ids, versions, created_s, states)

    def _states(self, nodes: Nodes) -> Floats:
        return states_of(self._daemons, nodes)

    def _pod_requests(self, nodes: Nodes) -> Floats:
        return pod_requests(self._daemons, nodes, self._resources)

    def _fits(self, row: int) -> NDArray[np.bool_]:
        nodes = self.nodes
        requests = self._daemons[row].requests.items()
        enough = [nodes.allocatable(name) - nodes.requested(name) >= amount for name, amount in requests]
        return np.asarray(np.all(enough, axis=0))

    def _read_daemon_sets(self) -> None:
        """Refresh the cached `Daemon`s. A DaemonSet is read again only if more than its status has changed."""
        objects = self.daemon_sets.list()
        if objects == self._objects:
            return
        read = {}
        for each in objects:
            meta = each.metadata
            if not meta.deletion_timestamp:
                inputs = meta.uid, meta.generation, each.spec
                known = self._read.get((meta.namespace, meta.name))
                is_current = known is not None and known[0] == inputs
                read[meta.namespace, meta.name] = known if known and is_current else (inputs, read_daemon(self, each))
        self._objects = objects
        self._read = read
        self._daemons = tuple(daemon for _, (_, daemon) in sorted(read.items()) if daemon)
        self._uids = tuple((each.namespace, each.name, each.uid) for each in self._daemons)
        self._generations = tuple(each.generation for each in self._daemons)
        self._resources = tuple(
            sorted({*_USUAL_RESOURCES, *(name for each in self._daemons for name in each.requests)})
        )
        self._presence_inputs = [(each.namespace, each.name, each.shape.selection) for each in self._daemons]

    def _claims(self, pod: Pod, waits: Waits) -> list[Claim]:
        """Return the claims that the pod must respect, the highest priority first."""
        if not waits.running:
            return []
        priority = pod.spec.priority or 0
        claims = [self._claim(row, waits) for row in waits.running]
        if owners := {owner.name for owner in pod.metadata.owner_references if owner.kind == "DaemonSet"}:
            claims = self._freed_by_others(pod, owners, claims)
        claims.sort(key=lambda claim: -self._priority(claim.daemon))
        return [claim for claim in claims if self._priority(claim.daemon) >= priority]

    def _freed_by_others(self, pod: Pod, owners: Collection[str], claims: Sequence[Claim]) -> list[Claim]:
        """Return the claims that a pod of the DaemonSets *owners* must respect.

        Only freed room has one owner. If DaemonSets left any other room to each other, none would get it. A rejected
        pod does not preempt, so two equal DaemonSets that could preempt do not wait for each other's freed room either.
        """
        priority = pod.spec.priority or 0
        own_keys = {(pod.metadata.namespace, name) for name in owners}
        own = [each for each in claims if (each.daemon.namespace, each.daemon.name) in own_keys]
        others = [each for each in claims if (each.daemon.namespace, each.daemon.name) not in own_keys]
        has_freed_room = np.any([each.handover_ends_s > 0 for each in own], axis=0)
        respected = []
        for claim in others:
            ends_s = claim.handover_ends_s
            if self._priority(claim.daemon) == priority > self._default_priority():
                ends_s = np.where(has_freed_room, 0.0, ends_s)
            if ends_s.any():
                respected.append(claim._replace(ends_s=np.zeros_like(ends_s), handover_ends_s=ends_s))
        return respected

    def _claim(self, row: int, waits: Waits) -> Claim:
        ends_s = waits.running[row]
        freed = {name: amounts[row] for name, amounts in waits.handovers.requests.items()}
        return Claim(self._daemons[row], ends_s, waits.handovers.ends_s[row] * (ends_s > 0), freed)

    def _priority(self, daemon: Daemon) -> int:
        if named := self.classes.get(daemon.priority_class_name):
            return int(named.whole.get("value", 0))
        return self._default_priority()

    def _default_priority(self) -> int:
        defaults = (each.whole.get("value", 0) for each in self.classes if each.whole.get("globalDefault"))
        return int(min(defaults, default=0))


def _identify(nodes: Nodes) -> Floats:
    """Return three rows: the `node_ids`, `node_versions` and `created_s` of an `Observation`."""
    return np.array(list(map(_identity, nodes)), np.float64).reshape(-1, 3).T


def _identity(node: Node) -> tuple[int, int, float]:
    meta = node.metadata
    node_id = _digest((meta.name, meta.uid))  # a new node may have the name of a deleted one
    version = _digest((sorted(meta.labels.items()), node.spec.taints))
    try:
        return node_id, version, datetime.fromisoformat(meta.creation_timestamp or "").timestamp()
    except ValueError:  # a node from a file may have no valid time
        return node_id, version, math.inf


def _digest(value: object) -> int:
    return int.from_bytes(blake2b(repr(value).encode(), digest_size=_DIGEST_BYTES).digest())
