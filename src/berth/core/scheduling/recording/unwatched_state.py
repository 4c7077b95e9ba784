"""Records the scheduler state that no watch reports, such as assumed pods, nominations and preemption victims.

Bindings and evictions affect later decisions only through this state, so a replay need not run their coroutines.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import Any, Protocol

from berth.api.dra import ResourceClaim
from berth.api.meta import NodeName, PodUid
from berth.api.storage import PersistentVolume
from berth.api.usage_history import Means, SavedHistory, SavedUsage
from berth.core.cluster.cache import Cluster, PlacedPod
from berth.core.cluster.reservations.virtual_pods import as_recorded
from berth.core.cluster.stores.assume_cache import AssumeCache
from berth.core.scheduling.recording.lines import (
    ALLOCATION,
    AssumedLine,
    HistoryLine,
    NominatedLine,
    PlacedLine,
    StuckLine,
    UsageLine,
)

_Key = tuple[str, str]  # `AssumedLine.assumed`, and the uid


def assume_caches(cluster: Cluster) -> dict[str, AssumeCache[Any]]:
    return {
        "persistentvolume": cluster.assumed_volumes,
        "persistentvolumeclaim": cluster.assumed_claims,
        "resourceclaim": cluster.device_claims.assumed,
    }


def nominated_line(cluster: Cluster, name: NodeName, now_s: float = 0.0) -> NominatedLine:
    pods = tuple(as_recorded(each.pod) for each in cluster.nominations.pods_on(name))
    row = cluster.table.row_of(name)
    on_node = () if row is None else cluster.table.pods(row)
    awaited = {pod.uid: victims for pod in pods if (victims := cluster.preemptions.victims_among(pod.uid, on_node))}
    return NominatedLine(t=now_s, nominated=name, pods=pods, awaited=awaited)


def stuck_line(cluster: Cluster, now_s: float = 0.0) -> StuckLine:
    return StuckLine(
        t=now_s,
        stuck=tuple(cluster.preemptions.stuck),
        leaving=tuple(cluster.preemptions.leaving),
        undeletable=tuple(sorted(cluster.preemptions.undeletable)),
        interrupted=cluster.groups.failures.interruptions,
        crash_loops=cluster.groups.failures.crash_loops,
    )


class RecordedUsage(Protocol):
    """The interface through which a recording saves and restores the tenants' historical usage (`UsageHistory`)."""

    at_step: Mapping[str, Means]
    is_frozen: bool

    def save(self) -> SavedHistory: ...

    def restore(self, saved: SavedHistory, at_step: Iterable[SavedUsage]) -> None: ...


def usage_line(usage: RecordedUsage, now_s: float = 0.0) -> UsageLine:
    saved = usage.save()
    if usage.at_step == {team.queue: team.mean for team in saved.teams if not team.namespace}:
        return UsageLine(t=now_s, pasts=saved)
    return UsageLine(t=now_s, pasts=saved, at_step=tuple(SavedUsage(*team) for team in usage.at_step.items()))


class Assumptions:
    """Turns changes of assumed pods and objects, nominations, victims and historical usage into recording lines.

    A change that is rolled back before the next `report` produces no line.
    """

    def __init__(self, cluster: Cluster, usage: RecordedUsage) -> None:
        self._cluster = cluster
        self._caches = assume_caches(cluster)
        self._pods = cluster.unrecorded = dict[PodUid, PlacedPod | None]()
        self._touched: dict[_Key, Any] = {}  # in the order of the last change
        self._assumed: dict[_Key, Any] = {}
        self._nominated: dict[NodeName, NominatedLine] = {}
        self._nominations_version = -1
        self._usage = usage
        self._usage_at_step = self._usage.at_step
        self._last_victims: tuple[PodUid | None, tuple[PodUid, ...]] = None, ()  # the last stuck one, all leaving ones
        self._undeletable = cluster.preemptions.undeletable
        self._interruptions = cluster.groups.failures.interruptions
        self._crash_loops = cluster.groups.failures.crash_loops
        feeds = {name: cache.feed for name, cache in self._caches.items()} | {ALLOCATION: cluster.device_claims.feed}
        self._subscriptions = [(feed, partial(self._touch, name)) for name, feed in feeds.items()]
        for feed, handler in self._subscriptions:
            feed.follow(handler)
        self.report(0.0, lambda _: None)  # skip the initial state, which the snapshot contains

    def close(self) -> None:
        self._cluster.unrecorded = None
        for feed, handler in self._subscriptions:
            feed.unfollow(handler)

    def report(self, now_s: float, write: Callable[[HistoryLine], None]) -> None:
        """Write a line for each change since the last call. This runs for every event, so it must be cheap if idle."""
        cluster = self._cluster
        if self._pods:
            self._report_pods(now_s, write)
        if self._touched:
            self._report_objects(now_s, write)
        if self._nominations_version != cluster.nominations.version:
            self._report_nominations(now_s, write)
        if self._usage_at_step is not self._usage.at_step:
            self._usage_at_step = self._usage.at_step
            write(usage_line(self._usage, now_s))
        victims = next(reversed(cluster.preemptions.stuck), None), tuple(cluster.preemptions.leaving)
        groups = cluster.groups
        have_gangs_changed = (
            self._interruptions is not groups.failures.interruptions
            or self._crash_loops is not groups.failures.crash_loops
        )
        undeletable = cluster.preemptions.undeletable
        if victims != self._last_victims or undeletable is not self._undeletable or have_gangs_changed:
            self._undeletable = undeletable
            self._interruptions = groups.failures.interruptions
            self._crash_loops = groups.failures.crash_loops
            self._last_victims = victims
            write(stuck_line(cluster, now_s))

    def reserved(self) -> tuple[str, ...]:
        """Return the names of the volumes and devices that were assumed since the last `report`."""
        if not self._touched:
            return ()
        names = []
        for _, new in self._changed_objects():
            if isinstance(new, PersistentVolume):
                names.append(new.metadata.name)
            elif isinstance(new, ResourceClaim) and new.status.allocation:
                names += [f"{each.driver}/{each.pool}/{each.device}" for each in new.status.allocation.devices.results]
        return tuple(sorted(names))

    def _touch(self, name: str, old: Any, new: Any) -> None:
        key = name, (new or old).metadata.uid
        self._touched.pop(key, None)
        self._touched[key] = new or old

    def _changed_objects(self) -> Iterator[tuple[_Key, Any]]:
        for (name, uid), obj in self._touched.items():
            cache = self._caches.get(name)
            new = cache.assumption(obj) if cache else self._cluster.device_claims.pending_allocation(uid)
            if new is not self._assumed.get((name, uid)):
                yield (name, uid), new

    def _report_objects(self, now_s: float, write: Callable[[HistoryLine], None]) -> None:
        for key, new in self._changed_objects():
            old = self._assumed.pop(key, None)
            if new is not None:
                self._assumed[key] = new
            write(AssumedLine(t=now_s, assumed=key[0], object=new or old, ended=new is None))
        self._touched.clear()

    def _report_pods(self, now_s: float, write: Callable[[HistoryLine], None]) -> None:
        for uid, old in self._pods.items():
            if old is not None:
                write(PlacedLine(t=now_s, placed=old.info.key, uid=uid))
            if (new := self._cluster.placed(uid)) is not None and new.assumed:
                write(PlacedLine(t=now_s, placed=new.info.key, uid=uid, node=new.node_name))
        self._pods.clear()

    def _report_nominations(self, now_s: float, write: Callable[[HistoryLine], None]) -> None:
        nominations = self._cluster.nominations
        touched = nominations.touched_since(self._nominations_version) or nominations.nodes() | self._nominated.keys()
        self._nominations_version = nominations.version
        for name in sorted(touched):
            old = self._nominated.pop(name, None)
            new = nominated_line(self._cluster, name, now_s)
            if new.pods:
                self._nominated[name] = new
            if (new.pods, new.awaited) != ((old.pods, old.awaited) if old else ((), {})):
                write(new)
