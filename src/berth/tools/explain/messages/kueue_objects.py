"""Looks up Kueue's objects in a cluster snapshot, and reconstructs the order of pending Workloads."""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import cached_property
from typing import Any, Final

import msgspec

from berth.api.json_objects import JsonObject, section, without_nulls
from berth.api.kueue import GROUP, WORKLOAD_ANNOTATION, ClusterQueue, LocalQueue, Workload
from berth.api.meta import ObjectMeta
from berth.simulated.worlds.snapshot import KueueLists, title_of
from berth.tools.explain.formatting import quoted

AllOf = Callable[[str], Iterable[JsonObject]]  # the objects of a kind, as `SimulatedCluster.all` gives them

POD_GROUP_KEY: Final = f"{GROUP}/pod-group-name"  # a label or an annotation, like the next
_PREBUILT_KEY: Final = f"{GROUP}/prebuilt-workload-name"
_TYPES: Final = {each.__name__: each for each in (Workload, LocalQueue, ClusterQueue)}
_BUILT_IN: Final = ("v1", "apps/v1", "batch/v1")
_RESETS_POSITION: Final = ("PodsReadyTimeout", "AdmissionCheck")  # other evictions keep the queue position


class KueueObjects:
    """An index of Kueue's Workloads, LocalQueues and ClusterQueues, which may be incomplete.

    *lists* has the objects listed from a live cluster, if any. *all_of* returns those loaded from files, by kind.
    """

    def __init__(self, lists: KueueLists | None, all_of: AllOf) -> None:
        self._lists = lists
        self._all_of = all_of
        self._objects: dict[type[Any], dict[tuple[str, str], Any]] = {each: {} for each in _TYPES.values()}
        self._errors: dict[type[Any], str] = {}
        of_files = (obj for name in _TYPES for obj in all_of(f"{name}.{GROUP}"))
        for obj in (*of_files, *(lists.objects if lists else ())):
            if kind := _TYPES.get(obj["kind"]):
                try:
                    found: Any = msgspec.convert(without_nulls(obj), kind)
                except msgspec.ValidationError as error:
                    self._errors[kind] = f"the {title_of(obj)} cannot be read: {error}"
                else:
                    self._objects[kind][found.metadata.namespace, found.metadata.name] = found

    @property
    def is_absent(self) -> bool:
        """True if the source is a cluster that does not serve Kueue's API."""
        return self._lists is not None and not self._lists.is_installed

    def get[T: (Workload, LocalQueue, ClusterQueue)](self, kind: type[T], namespace: str, name: str) -> T | None:
        found: T | None = self._objects[kind].get((namespace, name))
        return found

    def of_custom_jobs(self) -> list[Workload]:
        """Return the unfinished Workloads that no built-in kind owns, such as those of RayJobs and JobSets."""
        return [
            each
            for each in self._objects[Workload].values()
            if not any(owner.api_version in _BUILT_IN for owner in each.metadata.owner_references)
            and not each.status.condition("Finished")
        ]

    def gap(self, kind: type[Any], namespace: str = "") -> str:
        """Return why the objects of a kind may be incomplete, such as a missing permission, or "" if all are known."""
        plural = f"{kind.__name__.lower()}s"
        lists = self._lists
        if kind in self._errors:
            return self._errors[kind]
        if lists is None:
            return f"no source has its {kind.__name__}"
        if namespace not in lists.refused.get(plural, [namespace]):
            return f"you may not list {plural}.{GROUP}"
        return lists.error and f"Kueue's objects cannot be listed: {quoted(lists.error)}"

    def workload_of(self, meta: ObjectMeta) -> Workload | None:
        """Return the unfinished Kueue Workload of the job or pod with the metadata *meta*, or None.

        A Workload that the labels or annotations name wins, then one that the object owns, then one of its controller.
        """
        texts = meta.labels | meta.annotations
        names = (texts[key] for key in (_PREBUILT_KEY, POD_GROUP_KEY, WORKLOAD_ANNOTATION) if key in texts)
        found = [self.get(Workload, meta.namespace, name) for name in names]
        found += [each for uid in (meta.uid, meta.controller_uid) for each in self._by_owner.get(uid or "", ())]
        return next((each for each in found if each and not each.status.condition("Finished")), None)

    @cached_property
    def _by_owner(self) -> dict[str, list[Workload]]:
        """The Workloads by the uids of their owners, the newest first."""
        found: dict[str, list[Workload]] = {}
        for each in sorted(self._objects[Workload].values(), key=_created, reverse=True):
            for owner in each.metadata.owner_references:
                found.setdefault(owner.uid, []).append(each)
        return found

    @cached_property
    def pods_by_group(self) -> Counter[tuple[str, str | None]]:
        """The numbers of pods, by namespace and the name of Kueue's pod group."""
        metas = (each["metadata"] for each in self._all_of("Pod"))
        return Counter(
            (meta.get("namespace", ""), (section(meta, "labels") | section(meta, "annotations")).get(POD_GROUP_KEY))
            for meta in metas
        )

    def line(self, queue: ClusterQueue) -> list[Workload]:
        """Return a ClusterQueue's pending Workloads, highest priority first and then oldest first.

        Return an empty list if the real order is unknown: the number of visible Workloads differs from the queue's
        status, or the queue orders by past usage (admission fair sharing).
        """
        is_by_use = queue.spec.admission_scope.admission_mode == "UsageBasedAdmissionFairSharing"
        found = self._pending_by_queue.get(queue.metadata.name, [])
        return found if len(found) == queue.status.pending_workloads and not is_by_use else []

    @cached_property
    def _pending_by_queue(self) -> dict[str, list[Workload]]:
        found: dict[str, list[Workload]] = {}
        for each in sorted(self._objects[Workload].values(), key=rank):
            local = self.get(LocalQueue, each.metadata.namespace, each.spec.queue_name)
            is_waiting = each.spec.active and not (each.status.admission or each.status.condition("Finished"))
            if not is_waiting:
                continue
            if local and local.spec.stop_policy == "None":
                found.setdefault(local.spec.cluster_queue, []).append(each)
        return found


def _created(workload: Workload) -> str:
    return workload.metadata.creation_timestamp or ""


def rank(workload: Workload) -> tuple[int, str]:
    """Return a Workload's sort key in its queue: higher priority first, then earlier creation or requeue time."""
    evicted = workload.status.condition("Evicted")
    is_position_reset = evicted is not None and evicted.reason in _RESETS_POSITION
    since = evicted.last_transition_time if evicted and is_position_reset else workload.metadata.creation_timestamp
    return -workload.spec.priority, since or ""
