"""Tracks the pending pods of other schedulers (*foreign pods*), grouped by what decides where they fit.

A foreign pod can also be created just as Berth binds. So for 30 s after a foreign pod other than a DaemonSet's is
bound, or a foreign StatefulSet or DaemonSet pod finishes, a similar pod is *expected*, and competes too. The code calls
a competing pod a *rival*.
"""

from collections import deque
from collections.abc import Hashable, Iterable, Mapping, Sequence
from heapq import nlargest
from operator import itemgetter
from typing import Final, Self

import msgspec
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.virtual_pods import VirtualPod
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.framework.preemption.eligibility import NEVER
from berth.core.plugins.node_ports import WantedPorts
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.multi_scheduler.foreign_scheduler_lag import ForeignSchedulerLag
from berth.core.search.nodes.single_node_check import amounts_of, free_on, lacks

DEFAULT_SCHEDULER: Final = "default-scheduler"  # it runs in every cluster, however long it has been silent
# Pods may name a scheduler that does not exist. A scheduler that binds nothing for this long is presumed absent.
_SILENT_S: Final = 600.0
OPEN_S: Final = 5.0  # a foreign pod gets this long to use free resources; after that, something else blocks it
_EXPECTED_S: Final = 30.0  # after a quiet time of this length, a collision is too unlikely to be worth a placeholder
_MOST_EXPECTED: Final = 8  # kinds of pods; each binding looks at all of them
# These controllers create the replacement just as the old pod's resources become free.
_REPLACED_AT_THE_END: Final = frozenset({"StatefulSet", "DaemonSet"})
_MOST_COMPARED: Final = 64  # the newest templates that are compared with each node of a placeholder
_MOST_RECENT: Final = 256  # bindings; enough to fill two nodes with small pods
_HIGHEST_USER_PRIORITY: Final = 1_000_000_000  # the system's classes may need a quota, which placeholders lack


class RaisedPod(PodInfo):
    """A copy of a Berth pod with a raised priority, to reserve resources against another scheduler's pods.

    Berth reserves them by nominating a gated placeholder pod, which blocks only pods of the same or a lower priority.
    """


class Template(msgspec.Struct, eq=False):
    """Foreign pods with equal requests, node constraints and priority. Only one of them, *sample*, is evaluated.

    Attributes:
        verdict: the message of the pods' Unschedulable condition. None if their scheduler has not tried them yet.
        amounts: what each pod takes from a node.
        constraints: equal for the templates that may use the same nodes.
        has_rules: True if volumes, devices, ports or other pods decide where the pods fit, too.
        size_class: equal for the templates that also have requests within a factor of two.
        newest_s: when the last pod joined the template.
        pods: the pods, whose labels may differ. Empty if no such pod exists yet, but one is expected soon.
    """

    key: Hashable
    sample: PodInfo
    verdict: str | None
    amounts: dict[str, int]
    constraints: bytes
    has_rules: bool
    size_class: bytes
    newest_s: float
    pods: dict[PodUid, PodInfo] = {}

    @classmethod
    def of(cls, key: Hashable, sample: PodInfo, now_s: float) -> Self:
        spec = sample.pod.spec
        amounts = amounts_of(sample.asked)
        affinity = spec.affinity and spec.affinity.node_affinity
        required = affinity and affinity.required_during_scheduling_ignored_during_execution
        constraints = msgspec.json.encode((spec.node_selector, spec.tolerations, required))
        sizes = {name: amount.bit_length() for name, amount in amounts.items()}
        size_class = constraints + msgspec.json.encode((spec.scheduler_name, sizes))
        return cls(key, sample, None, amounts, constraints, any(_rules_of(sample)), size_class, now_s)

    @property
    def scheduler_name(self) -> str:
        return self.sample.pod.spec.scheduler_name


class ForeignPods:
    """The pending pods of other schedulers. Falsy if no such pod is pending or expected soon."""

    def __init__(self, core: CoreState, lag: ForeignSchedulerLag) -> None:
        self._core = core
        self._lag = lag
        self._cluster = core.cluster
        self._table = core.cluster.table
        self._tasks = core.tasks
        self._templates: dict[Hashable, Template] = {}
        self._template_of: dict[PodUid, Template] = {}
        self._arrivals_s: dict[PodUid, float] = {}  # when Berth first saw each pod
        self._expected: dict[bytes, Template] = {}  # by `_needs_of`, the newest last
        self._last_active_s: dict[str, float] = {}  # by scheduler name: its last sign of life
        self.recent_rows: dict[str, deque[int]] = {}  # by scheduler name: the nodes of its current run of bindings
        self._freed_s: dict[int | None, float] = {}  # by row: the last change that may let a further pod in
        self._priorities: dict[str, int] = {}  # by the name of each PriorityClass seen on foreign pods

    def __bool__(self) -> bool:
        return bool(self._templates or (self._expected and self.expected()))

    def is_foreign(self, pod: Pod) -> bool:
        return pod.spec.scheduler_name not in self._core.profiles.by_name and not isinstance(pod, VirtualPod)

    # -- changes ----------------------------------------------------------------------------------------------------

    def update(self, info: PodInfo) -> bool:
        """Track another scheduler's added or updated pending pod, or drop it if it is gated, terminating or assumed.

        Return True if that scheduler has just marked the pod as unschedulable, and no identical pod was marked before.
        """
        pod = info.pod
        if not is_ready(info) or self._cluster.is_assumed(pod.uid):
            self.remove(pod.uid)
            return False
        verdict = verdict_of(pod)
        now_s = self._tasks.now_s
        key = _needs_of(info), info.volumes, pod.priority, pod.spec.preemption_policy, verdict is None
        template = self._templates.get(key) or self._templates.setdefault(key, Template.of(key, info, now_s))
        template.verdict = verdict
        template.sample = info  # an earlier pod's claims are deleted with that pod
        if pod.uid in template.pods:
            template.pods[pod.uid] = info
            return False
        before = self._template_of.get(pod.uid)
        arrival_s = self._arrivals_s.get(pod.uid, now_s)
        if before and before.verdict is None and verdict is not None:
            self._lag.record_decision(pod.spec.scheduler_name, arrival_s)
        self.remove(pod.uid)
        template.pods[pod.uid] = info
        template.newest_s = now_s
        self._template_of[pod.uid] = template
        self._arrivals_s[pod.uid] = arrival_s
        if verdict is not None or template.scheduler_name in self.active_schedulers():
            self.note_priority(pod)
        return verdict is not None and len(template.pods) == 1

    def remove(self, uid: PodUid) -> None:
        if template := self._template_of.pop(uid, None):
            del template.pods[uid], self._arrivals_s[uid]
            if not template.pods:
                del self._templates[template.key]
            elif template.sample.uid == uid:
                template.sample = next(reversed(template.pods.values()))

    def was_bound(self, pod: Pod) -> None:
        """Record that another scheduler has bound *pod*, which shows that identical pods are schedulable too."""
        name = pod.spec.scheduler_name
        if (row := self._table.row_of(pod.spec.node_name)) is not None:
            if name not in self.recent_rows or self._tasks.now_s > self._last_active_s[name] + OPEN_S:
                self.recent_rows[name] = deque(maxlen=_MOST_RECENT)
            self.recent_rows[name].append(row)
        self.mark_active(name)
        if template := self._template_of.get(pod.uid):
            self._lag.record_decision(name, self._arrivals_s[pod.uid])
            if not pod.metadata.is_of_daemon_set:  # a DaemonSet's other pods go to other nodes
                self._expect(template.sample)

    def pod_ended(self, pod: PodInfo) -> None:
        owners = pod.pod.metadata.owner_references
        if self.is_foreign(pod.pod) and any(each.controller and each.kind in _REPLACED_AT_THE_END for each in owners):
            self._expect(pod.on(""))

    def _expect(self, sample: PodInfo) -> None:
        key = _needs_of(sample)
        self._expected.pop(key, None)
        self._expected[key] = Template.of(key, sample, self._tasks.now_s)
        if len(self._expected) > _MOST_EXPECTED:
            del self._expected[next(iter(self._expected))]

    def note_priority(self, pod: Pod) -> None:
        if pod.priority <= _HIGHEST_USER_PRIORITY:
            self._priorities[pod.spec.priority_class_name] = pod.priority

    def forget_class(self, name: str) -> None:
        """Forget a PriorityClass, which may have been deleted, until a pod of another scheduler uses it again.

        Meanwhile Berth does not use the class to raise the priority of the placeholder pods that reserve its resources.
        """
        self._priorities.pop(name, None)

    def mark_active(self, scheduler_name: str) -> None:
        self._last_active_s[scheduler_name] = self._tasks.now_s

    def on_resources_freed(self, node_name: str) -> None:
        """Record that a node has more free resources, which other schedulers' pending pods may take."""
        self._freed_s[self._table.row_of(node_name)] = self._tasks.now_s

    # -- queries ----------------------------------------------------------------------------------------------------

    @property
    def num_pending(self) -> int:
        return len(self._template_of)

    def freed_s(self, node_name: str) -> float:
        return self._freed_s.get(self._table.row_of(node_name), 0.0)

    def recently_active(self) -> set[str]:
        """Return the names of the other schedulers that showed activity, such as a binding, in the last 10 minutes."""
        since_s = self._tasks.now_s - _SILENT_S
        names = {name for name, time_s in self._last_active_s.items() if time_s > since_s}
        return names - self._core.profiles.by_name.keys()

    def active_schedulers(self) -> set[str]:
        """Return the other schedulers presumed to run: recently active ones, and the default one unless it is Berth."""
        is_default = DEFAULT_SCHEDULER in self._core.profiles.by_name
        recent = self.recently_active() if self._last_active_s else set()
        return recent | (set() if is_default else {DEFAULT_SCHEDULER})

    def waiting(self) -> list[Template]:
        """Return other schedulers' pending pods.

        A pod that no scheduler has tried yet is omitted if its `schedulerName` names no scheduler that seems to run.
        """
        active = self.active_schedulers()
        return [
            each
            for each in self._templates.values()
            if self.is_foreign(each.sample.pod) and (each.verdict is not None or each.scheduler_name in active)
        ]

    def expected(self) -> list[Template]:
        return [each for each in self._expected.values() if self._tasks.now_s < each.newest_s + _EXPECTED_S]

    def with_highest_priority(self, pod: PodInfo) -> PodInfo:
        """Return a copy of *pod* with the highest non-system priority seen on other schedulers' pods.

        Return *pod* itself if its priority is already at least that high.
        """
        name, priority = max(self._priorities.items(), key=itemgetter(1), default=("", pod.priority))
        if priority <= pod.priority:
            return pod
        spec = replace(pod.pod.spec, priority=priority, priority_class_name=name)
        return RaisedPod(replace(pod.pod, spec=spec), pod.rules)

    def below(self, priority: int) -> list[Template]:
        """Return other schedulers' newest pending pods with a priority below *priority*."""
        return _newest(each for each in self.waiting() if each.sample.priority < priority)

    def could_replace(self, templates: Iterable[Template], ending: PodInfo) -> bool:
        """Return True if a foreign pod of the *templates* could fit on a node once the pod *ending* has left it."""
        row = self._table.row_of(ending.pod.spec.node_name)
        if row is None:
            return False
        free = free_on(self._table, row, without=[ending])
        return any(self.requests_fit(free, each) and self._selects(each, row) for each in templates)

    def needlessly_blocked(
        self, ours: Mapping[str, Sequence[PodInfo]], blocking: Mapping[str, Sequence[PodInfo]]
    ) -> set[str]:
        """Return the nodes where reserving resources for Berth's pods would needlessly block another scheduler's pod.

        Both arguments are by node name. *ours* has Berth's pending pods for which resources would be reserved, and
        *blocking* has the running pods that must finish before they fit.

        For example, a node of 4 CPUs runs a blocking pod of 3 CPUs, and Berth's pod needs 3. A foreign pod of 1 CPU
        fits now, and also next to Berth's pod later. A DaemonSet pod only has to fit now: it can use no other node, and
        in a rollout its predecessor freed the resources.
        """
        daemons = [each for each in self._templates.values() if each.sample.pod.metadata.is_of_daemon_set]
        unschedulable = _newest(each for each in self._templates.values() if each.verdict is not None)
        found = set()
        for name, pods in ours.items():
            if (row := self._table.row_of(name)) is None:
                continue
            free = free_on(self._table, row)
            priority = max(each.priority for each in pods)
            since_s = self._tasks.now_s - OPEN_S
            hindered = (
                each
                for each in unschedulable
                if each.sample.priority <= priority and self._chance_since_s(each, row) > since_s
            )
            is_for_daemon = any(self.requests_fit(free, each) and self._selects(each, row) for each in daemons)
            if is_for_daemon or any(self._fits_beside(each, row, pods, blocking.get(name, ())) for each in hindered):
                found.add(name)
        return found

    def _fits_beside(self, template: Template, row: int, ours: Sequence[PodInfo], blocking: Sequence[PodInfo]) -> bool:
        """Return True if reserving resources on a node for Berth's pods would needlessly block another scheduler's pod.

        That is so if the pod of *template* fits now only without Berth's pods (*ours*), but fits together with them
        once the running pods in *blocking* have finished. Pods that it could preempt count as gone.
        """
        pod = template.sample
        on_node = self._table.pods(row)
        may_evict = pod.pod.spec.preemption_policy != NEVER
        victims = {uid: each for uid, each in on_node.items() if may_evict and each.priority < pod.priority}
        if not self.requests_fit(free_on(self._table, row, victims.values()), template):
            return False
        if self.requests_fit(free_on(self._table, row, victims.values(), added=ours), template):
            return False
        gone = victims | {each.uid: each for each in blocking if each.uid in on_node}
        later = free_on(self._table, row, gone.values(), added=ours)
        return self.requests_fit(later, template) and self._selects(template, row)

    def _selects(self, template: Template, row: int) -> bool:
        return template.sample.required_node_affinity.matches(self._table.node(row))

    def excludes(self, pod: PodInfo, template: Template) -> bool:
        """Return True if *pod* conflicts with any pod of *template* by required anti-affinity or by a host port."""
        by_labels = {it.label_set: it for it in template.pods.values()} if pod.affinity_terms.required_anti else {}
        others = by_labels.values() or (template.sample,)
        return any(exclude_each_other(self._cluster, pod, each) for each in others)

    def unseen_on(self, row: int) -> list[PodInfo]:
        """Return Berth's own assumed pods on a node, which other schedulers cannot see."""
        pods = self._table.pods(row).values()
        return [each for each in pods if self._cluster.is_assumed(each.uid) and not self.is_foreign(each.pod)]

    def has_left_unused(self, template: Template, row: int) -> bool:
        """Return True if the pods are unschedulable, and have had time to take the free resources of a node."""
        since_s = self._chance_since_s(template, row)
        return template.verdict is not None and self._lag.has_declined(template.scheduler_name, since_s)

    def _chance_since_s(self, template: Template, row: int) -> float:
        return max(template.newest_s, self._freed_s.get(row, 0.0))

    def requests_fit(self, free: Mapping[str, int], template: Template) -> bool:
        """Return True if the *free* resources cover the requests of another scheduler's pending pod.

        A resource that no node offers is ignored, unless the pod's Unschedulable message reports it as insufficient.
        """
        unoffered = template.sample.asked.keys() - free.keys()
        is_counted = any(f"Insufficient {name}" in (template.verdict or "") for name in unoffered)
        return not (is_counted or lacks(self._cluster, free, template.sample))


def _needs_of(pod: PodInfo) -> bytes:
    """Return a key that is equal for pods that fit on the same nodes, apart from their labels and volumes."""
    spec = pod.pod.spec
    rules = _rules_of(pod)
    needs = spec.scheduler_name, pod.asked, spec.node_selector, spec.tolerations, spec.affinity
    return msgspec.json.encode((needs, rules, any(rules) and pod.pod.metadata.namespace))


def _rules_of(pod: PodInfo) -> tuple[object, ...]:
    spec = pod.pod.spec
    spread = [each for each in spec.topology_spread_constraints if each.when_unsatisfiable == "DoNotSchedule"]
    has_terms = bool(pod.affinity_terms.required or pod.affinity_terms.required_anti)
    return bool(pod.volumes), pod.host_ports, spec.resource_claims, spread, has_terms


def _newest(templates: Iterable[Template]) -> list[Template]:
    return nlargest(_MOST_COMPARED, templates, key=lambda each: each.newest_s)


def verdict_of(pod: Pod) -> str | None:
    """Return the message of a pod's PodScheduled condition if the reason is Unschedulable, or else None."""
    for condition in pod.status.conditions:
        if (condition.type, condition.reason) == ("PodScheduled", "Unschedulable"):
            return condition.message
    return None


def on_resources_taken(cluster: Cluster, pod: PodInfo, now_s: float) -> None:
    """Record that another scheduler took the resources freed for *pod* or its gang, to limit futile preemptions."""
    group = cluster.group_of(pod.pod)
    for uid in group.pending if group else (pod.uid,):
        cluster.preemption_backoff.on_resources_taken(uid, now_s)


def is_ready(pod: PodInfo) -> bool:
    """Return True if a pending pod can be scheduled: it has no gates, is not terminating, and has valid requests."""
    return not (pod.pod.spec.scheduling_gates or pod.pod.metadata.deletion_timestamp) and has_valid_requests(pod)


def needs_devices(cluster: Cluster, pod: PodInfo) -> bool:
    return bool(pod.pod.spec.resource_claims or cluster.device_classes.backed(pod.asked))


def exclude_each_other(cluster: Cluster, one: PodInfo, other: PodInfo) -> bool:
    """Return True if two pods conflict by required anti-affinity or by a host port."""
    if _repels(cluster, one, other) or _repels(cluster, other, one):
        return True
    return bool(one.host_ports and other.host_ports and WantedPorts(one.host_ports).conflicts(other.host_ports))


def _repels(cluster: Cluster, pod: PodInfo, other: PodInfo) -> bool:
    if not (terms := pod.affinity_terms.required_anti):
        return False
    meta = other.pod.metadata
    namespace = cluster.objects.get(NAMESPACE, meta.namespace)
    return any(
        each.matches(meta.namespace, meta.labels, namespace.metadata.labels if namespace else {}) for each in terms
    )


def has_valid_requests(pod: PodInfo) -> bool:
    try:
        pod.prepare_counting()
    except QuantityError:  # no scheduler can place it
        return False
    return True
