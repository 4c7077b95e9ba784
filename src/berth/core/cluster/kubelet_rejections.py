"""Temporarily excludes nodes whose kubelet keeps rejecting pods at admission, like a circuit breaker.

A node with a broken device plugin looks free, so it attracts pod after pod and uses up the retries of their Jobs.
Rejections are tracked per node and *pod category*: a namespace and the kinds of devices requested. One tenant therefore
cannot get a node excluded for another.

The watch does not report why a pod was rejected, so the cause may be the pod's manifest. Two rejections within 15
minutes therefore exclude the node only for the rejected jobs. If several jobs were rejected, the node is excluded for
the whole category, unless half of the nodes with those devices already are. The members of a gang that were bound
together count as one rejection.

After a backoff, one job may probe the node. An admitted pod clears the record. Another rejection increases the backoff:
30 s, 2 min, 8 min and so on, up to an hour. Previously rejected jobs wait 90 s longer than others, so that the probes
do not use up the retries of a single Job.

If a node offers a device again after it had none, its device plugin has returned, and the exclusion ends early. That
happens only once until the kubelet admits a pod, because a plugin in a crash loop returns again and again.
"""

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

import msgspec
import numpy as np

from berth.api.meta import PodKey, PodUid
from berth.api.node import Node
from berth.api.quantity import QuantityError, nano_value
from berth.api.requests import is_extended
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.wait_cause_messages import WaitCause, WaitKind
from berth.core.cluster.table.slots import slots_on_nodes

_INITIAL_BACKOFF_S: Final = 30.0  # a device plugin restarts within that time
_BACKOFF_FACTOR: Final = 4  # each probe may cost a job a retry, so the backoff grows fast
_MAX_BACKOFF_S: Final = 3600.0  # a repaired node should not idle for longer
_HEAD_START_S: Final = 90.0  # for jobs that the node has not rejected; enough for one probe and its result
_PROBE_TIMEOUT_S: Final = 60.0  # a healthy kubelet admits or rejects a pod within seconds
_REPEATED_WITHIN_S: Final = 900.0  # a Job replaces a failed pod within ten minutes
_FORGOTTEN_AFTER_S: Final = 6 * 3600.0  # well above the maximum backoff, so that a quiet hour does not reset it
_MAX_JOBS: Final = 128  # per record; bounds memory, and far exceeds the probes of one day
MOST_RECORDS: Final = 1024  # bounds memory, and the time to scan all records


class _PodCategory(NamedTuple):
    """The key under which kubelet rejections are counted: a pod's namespace and the kinds of devices it requests."""

    namespace: str
    devices: frozenset[str]
    has_claims: bool


class _Record(msgspec.Struct):
    """The backoff state of one node whose kubelet has rejected pods of one category.

    Attributes:
        jobs: the jobs whose pods were rejected.
        is_for_all: the exclusion also applies to the other jobs in the category.
        counted_members: the gang members on the node that an earlier rejection already stands for.
        is_return_used: the return of a device plugin has ended an exclusion, or prevented one.
        is_tried: a pod has been sent to probe the node since the last rejection.
        pause_s: the current backoff; 0 until the second rejection.
        others_until_s: when the exclusion ends for the other jobs; 0 if they may use the node.
        jobs_until_s: when the exclusion ends for the rejected jobs; 0 if they may use the node.
        forgotten_at_s: when this record expires.
    """

    jobs: tuple[str, ...] = ()
    is_for_all: bool = False
    counted_members: frozenset[PodUid] = frozenset()
    is_return_used: bool = False
    is_tried: bool = False
    pause_s: float = 0.0
    others_until_s: float = 0.0
    jobs_until_s: float = 0.0
    forgotten_at_s: float = 0.0

    @property
    def next_s(self) -> float:
        return self.others_until_s or self.jobs_until_s or self.forgotten_at_s

    def close(self, others_until_s: float, jobs_until_s: float) -> None:
        self.others_until_s = others_until_s if self.is_for_all else 0.0
        self.jobs_until_s = max(jobs_until_s, self.jobs_until_s)
        self.forgotten_at_s = self.jobs_until_s + _FORGOTTEN_AFTER_S


class KubeletRejections:
    """Tracks recent kubelet admission failures, and decides which nodes a pod must avoid for now.

    Attributes:
        is_on: False in a simulation, where pods disappear for other reasons.
        records: the backoff state by pod category (namespace and requested devices), and then by node name.
        version: increases whenever the excluded nodes may have changed.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._replayed: Mapping[PodKey, tuple[str, ...]] | None = None
        self._bound_before_return: dict[str, frozenset[PodUid]] = {}  # by node name; see `node_updated`
        self.is_on = True
        self.records: dict[_PodCategory, dict[str, _Record]] = {}
        self.version = 0

    def excluded_nodes_for(self, pod: PodInfo) -> tuple[str, ...]:
        """Return the names of the nodes that *pod* must avoid because their kubelets rejected similar pods."""
        if self._replayed is not None:
            return self._replayed.get(pod.key, ())
        if not (records := self._records_of(pod)):
            return ()
        job = self._job_of(pod)
        return tuple(
            name
            for name, record in records.items()
            if record.others_until_s or (record.jobs_until_s and job in record.jobs)
        )

    def nodes_rejecting_job(self, pod: PodInfo) -> tuple[str, ...]:
        """Return the names of the nodes that *pod* must avoid because their kubelets rejected pods of its own job."""
        records = self._records_of(pod).items()
        return tuple(name for name, record in records if record.jobs_until_s and self._job_of(pod) in record.jobs)

    def cause(self, pod: PodInfo) -> WaitCause | None:
        """Return a wait cause that names a node with enough free resources for *pod*, but whose kubelet it must avoid.

        The pod avoids a node whose kubelet has recently rejected similar pods. Return None if there is no such node.
        """
        table = self._cluster.table
        for name in self.excluded_nodes_for(pod):
            asked = {resource: amount for resource, amount in pod.asked.items() if amount}
            if (row := table.row_of(name)) is not None and slots_on_nodes(table, np.array([row]), asked).any():
                return WaitCause(WaitKind.REFUSED, f"node/{name}")
        return None

    def replay(self, closed: Mapping[PodKey, tuple[str, ...]]) -> None:
        """Make each pod avoid exactly the nodes that *closed* lists for it, instead of those with recent rejections.

        The replay of a recorded decision uses this to restore the exclusions that applied at the time.
        """
        self.version += closed != self._replayed
        self._replayed = closed

    def refused(self, pod: PodInfo, node_name: str, now_s: float) -> None:
        """Record that the kubelet of *node_name* rejected *pod* at admission.

        A second rejection of a similar pod within 15 minutes excludes the node for a backoff period. The backoff grows
        only if another pod was sent to test the node since the last rejection, so several pods that were bound together
        increase it only once.
        """
        category = _category_of(pod)
        records = self.records.setdefault(category, {})
        job = self._job_of(pod)
        record = records.get(node_name)
        if record and pod.uid in record.counted_members:
            return
        members = self._unadmitted_members(pod, node_name)
        self.version += 1
        if record is None or record.forgotten_at_s <= now_s:
            records[node_name] = _Record((job,), counted_members=members, forgotten_at_s=now_s + _REPEATED_WITHIN_S)
            self._trim()
            return
        record.counted_members = members.union(filter(self._cluster.placed, record.counted_members))
        if job not in record.jobs:
            record.jobs = (*record.jobs, job)[-_MAX_JOBS:]
            num_excluded = sum(other.is_for_all for other in records.values())
            record.is_for_all |= num_excluded < max(1, self._count_nodes(category) // 2)
        if pod.uid in self._bound_before_return.get(node_name, ()):
            record.is_return_used = True
            record.pause_s = record.pause_s or _INITIAL_BACKOFF_S
            record.forgotten_at_s = max(record.forgotten_at_s, now_s + _FORGOTTEN_AFTER_S)
            return
        if record.is_tried or not record.pause_s:
            record.pause_s = min(record.pause_s * _BACKOFF_FACTOR, _MAX_BACKOFF_S) or _INITIAL_BACKOFF_S
        record.is_tried = False
        record.close(now_s + record.pause_s, now_s + record.pause_s + _HEAD_START_S)

    def placed(self, pods: Iterable[PodInfo], now_s: float) -> None:
        """Record that *pods* got nodes, some of which may have been excluded earlier for rejecting similar pods.

        A pod on such a node tests whether the kubelet has recovered. The node is excluded again until the kubelet
        admits or rejects that pod, or for 60 s, so that a node that is still broken does not fail more pods.
        """
        for pod in pods:
            placed = self._cluster.placed(pod.uid)
            record = self._records_of(pod).get(placed.node_name) if placed else None
            if record and record.pause_s and (record.is_for_all or self._job_of(pod) in record.jobs):
                record.is_tried = True
                record.close(now_s + _PROBE_TIMEOUT_S, now_s + _PROBE_TIMEOUT_S)
                self.version += 1

    def admitted(self, pod: PodInfo, node_name: str) -> bool:
        """Forget a kubelet's rejections of similar pods, because it has admitted *pod*.

        Return True if this lifts an exclusion of the node.
        """
        return node_name in self._records_of(pod) and self._forget(_category_of(pod), node_name).jobs_until_s > 0

    def node_updated(self, old: Node, new: Node) -> list[str]:
        """End the exclusions of a node that seems repaired, and return the affected namespaces.

        An uncordon clears all rejections. The first return of a device plugin ends the exclusions for its device, but
        keeps their backoffs. Nodes and pods have separate watches, so rejections from before the return may still
        arrive. These must not exclude the node either.
        """
        name = new.metadata.name
        if old.spec.unschedulable and not new.spec.unschedulable:
            return self.forget_node(name)
        if not (devices := _returned_devices(old, new)):
            return []

        def is_first_return(category: _PodCategory) -> bool:
            record = self.records.get(category, {}).get(name)
            return bool(category.devices & devices) and not (record and record.is_return_used)

        earlier = self._bound_before_return.pop(name, ())
        pods = self._unadmitted_pods(name)
        if uids := frozenset(pod.uid for pod in pods if pod.uid in earlier or is_first_return(_category_of(pod))):
            self._bound_before_return[name] = uids
        namespaces = []
        for category, records in self.records.items():
            if (record := records.get(name)) and record.jobs_until_s and is_first_return(category):
                record.is_return_used = True
                record.others_until_s = 0.0
                record.jobs_until_s = 0.0
                self.version += 1
                namespaces.append(category.namespace)
        return namespaces

    def forget_node(self, name: str) -> list[str]:
        """Clear all rejections by a node's kubelet, and return the affected namespaces."""
        self._bound_before_return.pop(name, None)
        categories = [category for category, records in self.records.items() if name in records]
        for category in categories:
            self._forget(category, name)
        return [category.namespace for category in categories]

    @property
    def next_end_s(self) -> float:
        return min(
            (record.next_s for records in self.records.values() for record in records.values()), default=math.inf
        )

    def expire(self, now_s: float) -> list[tuple[str, str]]:
        """Lift the node exclusions whose backoff has expired, and return `(namespace, node name)` for each."""
        opened = []
        for category, records in list(self.records.items()):
            for name, record in [each for each in records.items() if each[1].next_s <= now_s]:
                if not record.jobs_until_s:
                    self._forget(category, name)
                    continue
                record.others_until_s = 0.0
                if record.jobs_until_s <= now_s:
                    record.jobs_until_s = 0.0
                self.version += 1
                opened.append((category.namespace, name))
        return opened

    def _records_of(self, pod: PodInfo) -> Mapping[str, _Record]:
        return self.records.get(_category_of(pod), {}) if self.records else {}

    def _job_of(self, pod: PodInfo) -> str:
        group = self._cluster.group_of(pod.pod)
        return self._cluster.groups.root(group).job_key if group else pod.pod.metadata.controller_uid or pod.key

    def _unadmitted_pods(self, node_name: str) -> list[PodInfo]:
        row = self._cluster.table.row_of(node_name)
        pods = () if row is None else self._cluster.table.pods(row).values()
        return [pod for pod in pods if pod.pod.status.start_time is None]

    def _unadmitted_members(self, pod: PodInfo, node_name: str) -> frozenset[PodUid]:
        """Return the members of *pod*'s gang that still await the verdict of the same kubelet."""
        if self._cluster.group_of(pod.pod) is None:
            return frozenset()
        job = self._job_of(pod)
        return frozenset(each.uid for each in self._unadmitted_pods(node_name) if self._job_of(each) == job)

    def _count_nodes(self, category: _PodCategory) -> int:
        """Count the nodes that offer the extended resources that the pods of *category* request."""
        table = self._cluster.table
        indices = [index for index in map(table.resource_index, category.devices) if index is not None]
        return int(table.allocatable[indices][:, table.live_rows()].all(axis=0).sum())

    def _forget(self, category: _PodCategory, node_name: str) -> _Record:
        record = self.records[category].pop(node_name)
        if not self.records[category]:
            del self.records[category]
        self.version += 1
        return record

    def _trim(self) -> None:
        """Drop one record if there are more than `MOST_RECORDS`.

        It comes from the namespace with the most records, so that one tenant cannot displace those of another.
        """
        if sum(map(len, self.records.values())) > MOST_RECORDS:
            counts = Counter(category.namespace for category, records in self.records.items() for _ in records)
            category = max(self.records, key=lambda each: counts[each.namespace])
            self._forget(category, next(iter(self.records[category])))


def _returned_devices(old: Node, new: Node) -> set[str]:
    """Return the extended resources that *new* offers, and of which *old* had none."""
    before = old.status.allocatable
    changed = {name: text for name, text in new.status.allocatable.items() if text != before.get(name)}
    offered = (name for name, text in changed.items() if is_extended(name) and nano_value(text) > 0)
    return {name for name in offered if nano_value(before.get(name, "0")) <= 0}


def _category_of(pod: PodInfo) -> _PodCategory:
    try:
        devices = frozenset(name for name, amount in pod.asked.items() if amount and is_extended(name))
    except QuantityError:  # NodeResourcesFit reports it
        devices = frozenset()
    return _PodCategory(pod.pod.metadata.namespace, devices, bool(pod.pod.spec.resource_claims))
