"""Tracks the pending pods of other schedulers (*foreign pods*), and finds those that compete with a pod of Berth.

Berth cannot read another scheduler's configuration, so it evaluates foreign pods with its own built-in filters. It also
learns from their behaviour: a pod that stays pending although it seems to fit is blocked by something else, and is
ignored for 60 s.

A foreign pod can also be created just as Berth binds. So for 30 s after a foreign pod other than a DaemonSet's is
bound, or a foreign StatefulSet or DaemonSet pod finishes, a similar pod is *expected*, and competes too. The code calls
a competing pod a *rival*.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from heapq import nlargest
from operator import itemgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.api.requests import is_extended
from berth.api.selectors import INDEX_LABELS
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.virtual_pods import VirtualPod
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.framework.must_wait import MustWait
from berth.core.framework.preemption.eligibility import NEVER
from berth.core.framework.profile import Profile
from berth.core.framework.traits import Checks
from berth.core.plugins.node_ports import WantedPorts
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.multi_scheduler.foreign_backlogs import ForeignBacklogs
from berth.core.scheduling.multi_scheduler.foreign_scheduler_lag import UNUSED_LAGS, ForeignSchedulerLag
from berth.core.scheduling.multi_scheduler.single_node_check import amounts_of, free_on, lacks, run_on_node

DEFAULT_SCHEDULER: Final = "default-scheduler"  # it runs in every cluster, however long it has been silent
# Pods may name a scheduler that does not exist. A scheduler that binds nothing for this long is presumed absent.
_SILENT_S: Final = 600.0
OPEN_S: Final = 5.0  # a foreign pod gets this long to use free resources; after that, something else blocks it
_IGNORED_S: Final = 60.0  # how long such pods are ignored; whatever blocked them may be gone by then
_EXPECTED_S: Final = 30.0  # after a quiet time of this length, a collision is too unlikely to be worth a placeholder
_MOST_EXPECTED: Final = 8  # kinds of pods; each binding looks at all of them
# These controllers create the replacement just as the old pod's resources become free.
_REPLACED_AT_THE_END: Final = frozenset({"StatefulSet", "DaemonSet"})
_MOST_FILTERED: Final = 32  # templates for one of our pods; each takes some tenths of a millisecond
_MOST_COMPARED: Final = 64  # the newest templates that are compared with each node of a placeholder
FILTERING_S: Final = 0.02  # the same limit as a time, because a search for devices takes longer
_HIGHEST_USER_PRIORITY: Final = 1_000_000_000  # the system's classes may need a quota, which placeholders lack


class RaisedPod(PodInfo):
    """A copy of a Berth pod with a raised priority, to reserve resources against another scheduler's pods.

    Berth reserves them by nominating a gated placeholder pod, which blocks only pods of the same or a lower priority.
    """


class Template(msgspec.Struct, eq=False):
    """Another scheduler's pending pods with identical specs and labels. Only one of them, *sample*, is evaluated.

    Attributes:
        verdict: the message of the pods' Unschedulable condition. None if their scheduler has not tried them yet.
        arrivals_s: when Berth first saw each pod. Empty if no such pod exists yet, but one is expected soon.
        newest_s: when the last pod joined the template.
        unused_s: how long the pods have stayed pending although they seemed to fit, up to the time *counted_s*.
        ignored_until_s: until this time, Berth does not delay its own bindings for these pods.
    """

    key: Hashable
    sample: PodInfo
    verdict: str | None
    arrivals_s: dict[PodUid, float] = {}
    newest_s: float = 0.0
    unused_s: float = 0.0
    counted_s: float = 0.0
    ignored_until_s: float = 0.0

    @property
    def scheduler_name(self) -> str:
        return self.sample.pod.spec.scheduler_name

    def count_again(self) -> None:
        self.unused_s = 0.0
        self.ignored_until_s = 0.0


class ForeignPods:
    """The pending pods of other schedulers, grouped by spec. Falsy if no such pod is pending or expected soon."""

    def __init__(self, core: CoreState, lag: ForeignSchedulerLag, backlogs: ForeignBacklogs) -> None:
        self._core = core
        self._lag = lag
        self._backlogs = backlogs
        self._cluster = core.cluster
        self._table = core.cluster.table
        self._tasks = core.tasks
        self._templates: dict[Hashable, Template] = {}
        self._template_of: dict[PodUid, Template] = {}
        self._expected: dict[bytes, Template] = {}  # by `_needs_of`, the newest last
        self._expected_until_s = 0.0
        self._last_active_s: dict[str, float] = {}  # by scheduler name: its last sign of life
        self._freed_s: dict[int | None, float] = {}  # by row: the last change that may let a further pod in
        self._priorities: dict[str, int] = {}  # by the name of each PriorityClass seen on foreign pods

    def __bool__(self) -> bool:
        return bool(self._templates) or self._tasks.now_s < self._expected_until_s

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
        labels = frozenset(each for each in pod.metadata.labels.items() if each[0] not in INDEX_LABELS)
        key = pod.metadata.namespace, labels, info.spec_template, info.volumes, verdict is None
        template = self._templates.setdefault(key, Template(key, info, verdict))
        template.verdict = verdict
        if pod.uid in template.arrivals_s:
            template.sample = info if template.sample.uid == pod.uid else template.sample
            return False
        now_s = self._tasks.now_s
        before = self._template_of.get(pod.uid)
        arrival_s = before.arrivals_s[pod.uid] if before else now_s
        if before and before.verdict is None and verdict is not None:
            self._lag.record_decision(pod.spec.scheduler_name, arrival_s)
        self.remove(pod.uid)
        template.sample = info  # an earlier pod's claims are deleted with that pod
        template.arrivals_s[pod.uid] = arrival_s
        template.newest_s = now_s
        self._template_of[pod.uid] = template
        if verdict is not None or template.scheduler_name in self.active_schedulers():
            self.note_priority(pod)
        return verdict is not None and len(template.arrivals_s) == 1

    def remove(self, uid: PodUid) -> None:
        if template := self._template_of.pop(uid, None):
            del template.arrivals_s[uid]
            if not template.arrivals_s:
                del self._templates[template.key]

    def was_bound(self, pod: Pod) -> None:
        """Record that another scheduler has bound *pod*, which shows that identical pods are schedulable too."""
        self.mark_active(pod.spec.scheduler_name)
        self._backlogs.record_write(pod.uid, self._freed_s.get(self._table.row_of(pod.spec.node_name), 0.0))
        if template := self._template_of.get(pod.uid):
            template.count_again()
            self._lag.record_decision(pod.spec.scheduler_name, template.arrivals_s[pod.uid])
            if not pod.metadata.is_of_daemon_set:  # a DaemonSet's other pods go to other nodes
                self._expect(template.sample)

    def pod_ended(self, pod: PodInfo) -> None:
        owners = pod.pod.metadata.owner_references
        if self.is_foreign(pod.pod) and any(each.controller and each.kind in _REPLACED_AT_THE_END for each in owners):
            self._expect(pod.on(""))

    def _expect(self, sample: PodInfo) -> None:
        now_s = self._tasks.now_s
        key = _needs_of(sample)
        self._expected.pop(key, None)
        self._expected[key] = Template(key, sample, None, newest_s=now_s)
        self._expected_until_s = now_s + _EXPECTED_S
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

    def on_resources_freed(self, node_name: str, ended: PodInfo | None = None) -> None:
        """Record that a node has more free resources, which other schedulers' pending pods may take.

        *ended* is the pod that has left the node, if any. Berth ignores another scheduler's pods for a while if they
        stayed pending although they seemed to fit. If *ended* has freed an extended resource that such pods request,
        such as a GPU, Berth's bindings wait for them again.
        """
        self._freed_s[self._table.row_of(node_name)] = self._tasks.now_s
        if ended is not None and (extended := set(filter(is_extended, ended.taken))):
            for each in self._templates.values():
                if not extended.isdisjoint(each.sample.asked):
                    each.count_again()

    def left_unused(self, templates: Iterable[Template], row: int) -> None:
        """Record that other schedulers' pods (*templates*) are still pending although they seem to fit on a node.

        *row* is the node's index in the node table. Once that has lasted 2.5 times as long as their scheduler needs to
        react, something else must be blocking the pods. Berth's bindings then stop waiting for them for 60 s.
        """
        now_s = self._tasks.now_s
        for each in templates:
            since_s = self._chance_since_s(each, row)
            name = each.scheduler_name
            if not (self._lag.is_behind(name, since_s) or self._backlogs.may_hide_binding(name, since_s)):
                each.unused_s += now_s - max(each.counted_s, since_s)
            each.counted_s = now_s
            if each.unused_s >= UNUSED_LAGS * self._lag.lag_s:
                each.unused_s = 0.0
                each.ignored_until_s = now_s + _IGNORED_S

    # -- queries ----------------------------------------------------------------------------------------------------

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
        """Return other schedulers' pending pods, grouped by identical spec.

        A pod that no scheduler has tried yet is omitted if its `schedulerName` names no scheduler that seems to run.
        """
        active = self.active_schedulers()
        return [
            each
            for each in self._templates.values()
            if self.is_foreign(each.sample.pod) and (each.verdict is not None or each.scheduler_name in active)
        ]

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
        """Return other schedulers' newest pending pods with a priority below *priority*, grouped by identical spec."""
        return _newest(each for each in self.waiting() if each.sample.priority < priority)

    def could_replace(self, templates: Iterable[Template], ending: PodInfo) -> bool:
        """Return True if a pending pod of another scheduler could fit on a node once the pod *ending* has left it.

        *templates* has the pending pods to check, grouped by identical spec.
        """
        row = self._table.row_of(ending.pod.spec.node_name)
        if row is None:
            return False
        free = free_on(self._table, row, without=[ending])
        return any(self._requests_fit(free, each) and self._selects(each, row) for each in templates)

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
            is_for_daemon = any(self._requests_fit(free, each) and self._selects(each, row) for each in daemons)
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
        if not self._requests_fit(free_on(self._table, row, victims.values()), template):
            return False
        if self._requests_fit(free_on(self._table, row, victims.values(), added=ours), template):
            return False
        gone = victims | {each.uid: each for each in blocking if each.uid in on_node}
        later = free_on(self._table, row, gone.values(), added=ours)
        return self._requests_fit(later, template) and self._selects(template, row)

    def _selects(self, template: Template, row: int) -> bool:
        return template.sample.required_node_affinity.matches(self._table.node(row))

    def rivals(
        self, pod: PodInfo, row: int, profile: Profile, fitting: dict[Template, bool], *, was_open: bool
    ) -> list[Template]:
        """Return other schedulers' pods, pending or expected soon, that compete with *pod* for its assumed node.

        For example, a node has 4 free CPUs, and Berth assumes a pod of 2. One foreign pod of 2 CPUs does not compete,
        because both fit. Two such pods do. A pod of 5 CPUs does not, because it does not fit in its own scheduler's
        view either.

        *row* is the node's index, and *fitting* caches filter results between calls for the same *pod*. *was_open*
        means that other schedulers see nothing reserved on the node. Their unschedulable pods that have had time to
        take the node, and have not, are then omitted.
        """
        now_s = self._tasks.now_s
        free = free_on(self._table, row)
        found = [each for each in self.waiting() if now_s >= each.ignored_until_s]
        if was_open:
            found = [each for each in found if each.verdict is None or not self._has_left_unused(each, row)]
        recent = (each for each in self._expected.values() if now_s < each.newest_s + _EXPECTED_S)
        expected = [each for each in recent if lacks(self._cluster, free, each.sample)]
        if not (expected or self._would_collide(pod, free, found)):
            return []
        assumed = self.unseen_on(row)
        visible = free_on(self._table, row, without=assumed)
        found = [each for each in (*found, *expected) if self._requests_fit(visible, each)]
        if unknown := [each for each in found if each not in fitting][: max(0, _MOST_FILTERED - len(fitting))]:
            with self._cluster.suppose(without=assumed):
                self._filter(unknown, row, profile, fitting, pod)
        # Unchecked pods count as fitting, because a wait costs less than an overcommitted node.
        found = [each for each in found if fitting.get(each, True)]
        waiting = [each for each in found if each.arrivals_s]
        return found if self._would_collide(pod, free, waiting) else [each for each in found if not each.arrivals_s]

    def unseen_on(self, row: int) -> list[PodInfo]:
        """Return Berth's own assumed pods on a node, which other schedulers cannot see."""
        pods = self._table.pods(row).values()
        return [each for each in pods if self._cluster.is_assumed(each.uid) and not self.is_foreign(each.pod)]

    def _has_left_unused(self, template: Template, row: int) -> bool:
        name = template.scheduler_name
        since_s = self._chance_since_s(template, row)
        return self._lag.has_declined(name, since_s) and not self._backlogs.may_hide_binding(name, since_s)

    def _chance_since_s(self, template: Template, row: int) -> float:
        return max(template.newest_s, self._freed_s.get(row, 0.0))

    def _requests_fit(self, free: Mapping[str, int], template: Template) -> bool:
        """Return True if the *free* resources cover the requests of another scheduler's pending pod.

        A resource that no node offers is ignored, unless the pod's Unschedulable message reports it as insufficient.
        """
        unoffered = template.sample.asked.keys() - free.keys()
        is_counted = any(f"Insufficient {name}" in (template.verdict or "") for name in unoffered)
        return not (is_counted or lacks(self._cluster, free, template.sample))

    def _filter(
        self, templates: Iterable[Template], row: int, profile: Profile, fitting: dict[Template, bool], ours: PodInfo
    ) -> None:
        """Run the built-in filters for other schedulers' pending pods on one node, and store the results in *fitting*.

        Resource and quota filters are skipped, and so are device filters if Berth's pod *ours* needs devices. A pod
        that would take too long to evaluate counts as fitting.
        """
        # `_requests_fit` has checked the resources. The devices reserved for our pod look free to other schedulers.
        rules = (Checks.RESOURCES, Checks.DEVICES) if needs_devices(self._cluster, ours) else (Checks.RESOURCES,)
        skipped = {
            name for name, each in profile.traits.items() if each.is_users or each.quotas or each.checks in rules
        }
        stopwatch = self._core.observer.stopwatch
        end_s = stopwatch() + FILTERING_S
        for each in templates:
            try:
                is_evaluated = not each.sample.is_large and stopwatch() < end_s
                fitting[each] = not is_evaluated or run_on_node(self._cluster, profile, skipped, each.sample, row).ok
            except MustWait:
                fitting[each] = True

    def _would_collide(self, pod: PodInfo, free: Mapping[str, int], templates: Sequence[Template]) -> bool:
        """Return True if other schedulers' pods could conflict with *pod* by resources, anti-affinity or host ports.

        *templates* has those pending pods, grouped by spec, and *free* is what the node has left with *pod* on it. All
        unschedulable pods count. Pods that their scheduler has not tried yet will spread over the cluster, so only this
        node's share counts, plus a margin of 2: for 100 such pods and 50 nodes, that is 4 pods. In a backlog, the
        pods have been placed long before that shows, so each template counts with a share of its own.
        """
        num_new = sum(len(each.arrivals_s) for each in templates if each.verdict is None)
        share = num_new // len(self._table) + 2  # rounded up, and one more for an uneven spread
        demand = Counter[str]()
        for each in templates:
            if exclude_each_other(self._cluster, pod, each.sample):
                return True
            count = len(each.arrivals_s)
            if each.verdict is None and self._backlogs.may_hide_binding(each.scheduler_name, each.newest_s):
                count = min(count, count // len(self._table) + 2)
            elif each.verdict is None:
                count = min(count, share)
                share -= count
            for name, amount in amounts_of(each.sample.asked).items():
                demand[name] += count * amount
        return any(demand[name] > max(0, free[name]) for name in amounts_of(pod.asked) if name in free)


def _needs_of(pod: PodInfo) -> bytes:
    """Return a key that is equal for pods that fit the same nodes, to deduplicate the short list of expected pods."""
    spec = pod.pod.spec
    if pod.volumes or pod.host_ports or spec.resource_claims or spec.affinity or spec.topology_spread_constraints:
        return pod.spec_template
    return msgspec.json.encode((spec.scheduler_name, pod.asked, spec.node_selector, spec.tolerations))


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
