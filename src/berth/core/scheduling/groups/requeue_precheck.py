"""Proves cheaply that an unschedulable pod or gang still does not fit, so that it need not be requeued.

Retrying all pending jobs whenever a pod finishes is expensive. This module counts *slots* instead: the number of pods
of one *shape* (identical spec) that fit on a node. For example, a gang needs 2 whole GPU nodes in one rack. It stays
unschedulable in each of these cases:

1. A pod finishes on a node without GPUs, which could never run a member.
2. A pod finishes on a GPU node that stays partly used, and so has no slot.
3. A node becomes free, but is reserved for another tenant's job.
4. A second node becomes free, but in a different rack than the first.

Each count is an upper bound, and the cheapest is checked first. For a job in a tenant queue that may preempt, only case
1 applies. For a job without a tenant queue, the resources of all lower-priority pods count as free.

Jobs with the same pod specs and member counts share these results, even across tenants. Only the checks of
reservations and quotas depend on the tenant.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from contextlib import suppress
from itertools import chain, repeat
from typing import NamedTuple

import numpy as np

from berth.api.requests import is_extended
from berth.api.temporary_taints import is_outage_taint
from berth.core.cluster.columns import ABSENT, Amounts, Rows, distinct
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.min_resources import needs_min_resources
from berth.core.cluster.pod_deadlines import longest_run_s
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.topology.tree import Level
from berth.core.framework.must_wait import Progress, Unfinished
from berth.core.framework.run import guarded
from berth.core.framework.status import Code, PluginError
from berth.core.queueing.shortage import NO_FREE_RESOURCES, Access, Freed, Lack
from berth.core.scheduling.core_state import CoreState
from berth.core.search.gangs.member_fit_cache import SlotCount


class CountedShape(NamedTuple):
    """The members of a job that have identical specs, with a counter of how many such pods fit on each node."""

    counter: SlotCount
    members: Sequence[PodInfo]


class Need(NamedTuple):
    """What a pending pod or gang needs in order to start.

    Attributes:
        shapes: the members, grouped by identical spec.
        size: how many of these members must fit at the same time.
        minimum: the members that make up the job's minimum size. Quotas are checked for these.
        level: the required topology level, such as rack. All members must fit in one of its domains.
    """

    shapes: Sequence[CountedShape]
    size: int
    minimum: Sequence[PodInfo]
    group: Group | None = None
    level: Level | None = None


class _Slots(NamedTuple):
    """Node rows (indexes in the node table), and how many pods of one spec fit on each of these nodes."""

    rows: Rows
    counts: Amounts

    def without_zeros(self) -> _Slots:
        return _Slots(self.rows[self.counts > 0], self.counts[self.counts > 0])


class ResourceShortage:
    """Decides whether freed resources could help an unschedulable pod or gang, to avoid retries that would fail again.

    Implements `Shortage`.

    Attributes:
        unit: the quota code's record of the members that the job needs to start. None if the job has no tenant queue.
        plugins: the plugins that have rejected the job, and whose cluster events therefore requeue it.
        short: for each pod spec of which too few pods fit, the counter of how many fit per node. Without preemption,
            the job cannot start unless one of these counts grows. Empty if it is unknown which specs are the problem.
        is_by_node: True if only a change on a node itself can make a member fit there, even with preemption.
    """

    def __init__(self, core: CoreState, need: Need, unit: object, plugins: AbstractSet[str]) -> None:
        self._core = core
        self._cluster = core.cluster
        self._finder = core.profiles.finders[need.minimum[0].pod.spec.scheduler_name]
        self._layout = core.cluster.table.layout
        self.need = need
        self.unit = unit
        self.plugins = plugins
        quotas = core.cluster.groups.quotas
        self.tenant_queue = quotas.queue_of(need.minimum[0].pod) if quotas and unit else None
        self.short: tuple[SlotCount, ...] = ()
        self.is_by_node = False
        self._openings = [shape.counter.openings() for shape in need.shapes]
        self.counters = tuple(shape.counter for shape in need.shapes)
        first = need.minimum[0]
        self.team = self.tenant_queue, first.pod.metadata.namespace, first.priority, need.group is None
        self._min_resources = frozenset(need.group.spec.min_resources.items() if need.group else ())
        numbers = tuple(len(shape.members) for shape in need.shapes)
        level = need.level and (need.level.name, self._layout)
        self._kind = self.counters, frozenset(plugins)
        self._size = self.counters, numbers, need.size, level, self._min_resources
        self._borrows = False
        self._use_key: Hashable = None  # the quota state for which `_borrows` was computed
        self._node_counts = self._count_nodes() if unit else None

    def only_borrows(self) -> bool:
        quotas = self._cluster.groups.quotas
        if quotas is None or self.unit is None:
            return False
        if self._use_key != (key := quotas.use_key(self.unit)):
            self._use_key = key
            self._borrows = quotas.borrows(self.unit)
        return self._borrows

    def has_same_counts(self) -> bool:
        return self._is_explained_by_counts() and self._node_counts == self._count_nodes()

    def _is_explained_by_counts(self) -> bool:
        """Return True if only built-in plugins have rejected the job, and the counters cover each of them."""
        profile = self._finder.profile
        counted = {plugin.name for plugin in (*profile.gang_plugins.values(), profile.topology_plugin) if plugin}
        counted = counted.union(*(counter.all_filters() for counter in self.counters))
        return all(name in counted and not profile.traits[name].is_users for name in self.plugins)

    def _quota_key(self) -> object:
        """Return a value that changes with the queues' specs, the size of the cluster, and whether the job borrows."""
        quotas = self._cluster.groups.quotas
        return self.only_borrows(), quotas and quotas.specs_version()

    def _count_nodes(self) -> object:
        """Return the facts from which the numbers and the remark on preemption in the job's message follow."""
        nominated_nodes = hash(frozenset(self._cluster.nominations.nodes()))
        return self._quota_key(), nominated_nodes, [counter.rejected_nodes() for counter in self.counters]

    def ignores(self, freed: Freed) -> bool:
        if self.unit is None or self.tenant_queue in freed.queues or _shared(freed, self._kind, self.has_new_obstacle):
            return False
        if self.short and self.is_by_node and not _any_on(freed, SlotCount.has_host, self.counters):
            return True
        if not self._min_resources or _shared(freed, self._min_resources, self._offer_devices, freed.rows):
            return False
        lacks_slots = self.short and not _any_on(freed, SlotCount.has_slot, self.short)
        return not self.may_evict() and bool(lacks_slots or self._lacks_min_resources(freed))

    def cause(self, freed: Freed, access: Access) -> Lack | None:
        if _shared(freed, self._kind, self.has_new_obstacle):
            return None
        if self.unit is None:
            return NO_FREE_RESOURCES if _shared(freed, self._size, self.persists_without_reservations) else None
        if self.may_evict():
            return None
        # If a pod of the job's own tenant queue has finished, the job may also bypass reservations on other nodes.
        if self.short and self.tenant_queue not in freed.queues:
            cause = self._cause_on(freed, access)
            if cause or self.need.group is None:  # one slot is enough for a single pod
                return cause
        if self._lacks_slots(freed) or self._lacks_min_resources(freed):
            return NO_FREE_RESOURCES
        return self._cause_on_all_nodes(freed, access)

    def lasts_with_new_data(self, plugins: AbstractSet[str]) -> bool:
        closed = (shape.counter.closed for shape in self.need.shapes)
        return (
            all(each and each.rows and plugins <= each.changing.keys() for each in closed)
            and not self.has_reopened_node()
        )

    def has_reopened_node(self) -> bool:
        return self._openings != [shape.counter.openings() for shape in self.need.shapes]

    def lasts_on_empty_nodes(self) -> bool:
        suitable = [(shape.counter, shape.counter.matching_rows()) for shape in self.need.shapes]

        def suffice(further: Rows) -> bool:
            areas = ((counter, distinct(np.concatenate((rows, further)))) for counter, rows in suitable)
            return self._suffice([[_Slots(rows, counter.on_emptied(rows))] for counter, rows in areas])

        if not all(len(rows) for _, rows in suitable) or suffice(np.zeros(0, dtype=np.intp)):
            return False
        return not suffice(_out_of_service(self._cluster.table))

    def persists_without_reservations(self) -> bool:
        if self._has_too_few():
            return True
        if self.need.level is None:
            return False
        return not self._suffice([[self._slots(shape, shape.counter.matching_rows())] for shape in self.need.shapes])

    def has_new_obstacle(self) -> bool:
        """Return True if a plugin that did not reject the job in its last attempt rejects nodes now.

        The job then needs another attempt, because only the events of the plugins that have rejected it requeue it.
        """
        return not all(shape.counter.plugins() <= self.plugins for shape in self.need.shapes)

    def may_evict(self) -> bool:
        quotas = self._cluster.groups.quotas
        if quotas is None or self.unit is None:
            return False
        if self._has_recovery_reservation():
            return True
        if self.only_borrows():
            return bool(quotas.victims.lower_priority_units(self.unit))
        return quotas.may_evict(self.unit)

    def _has_recovery_reservation(self) -> bool:
        """Return True if resources are reserved for the gang's lost members.

        The reservation counts as usage of the gang's tenant queue, except during the gang's attempt. Outside an
        attempt, a gang of 8 GPUs therefore seems to exceed a guarantee of 8.
        """
        group = self.need.group
        if group is None or not (group.is_partially_bound or group.is_restarting):
            return False
        reservations = self._core.queue.reservations
        return any(
            each.owner == group.job_key and not each.members and each not in reservations.opened
            for each in reservations
        )

    # -- causes ---------------------------------------------------------------------------------------------------

    def _offer_devices(self, rows: Rows) -> bool:
        """Return True if each extended resource in the job's `minResources` is allocatable on a node in *rows*.

        Current usage is ignored, and so are resources that the node table does not know.
        """
        table = self._cluster.table
        indices = (table.resource_index(name) for name, _ in self._min_resources if is_extended(name))
        return all(index is None or table.allocatable[index, rows].any() for index in indices)

    def _lacks_slots(self, freed: Freed) -> bool:
        lacks = _shared(freed, self._size, self.persists_without_reservations)
        if lacks:
            self._note_short(counter.most() for counter in self.counters)
        return lacks

    def _note_short(self, slots: Iterable[int]) -> None:
        """Store in `self.short` the pod specs that keep a gang from starting, so that only their resources requeue it.

        *slots* has the number of pods that fit, per spec. For example, a Ray job that lacks GPUs for its workers is not
        requeued when CPUs for its head become free. If the numbers do not explain the failure, all specs are stored.
        Nothing changes for a job with a single spec or with ResourceClaims.
        """
        shapes = self.need.shapes
        if len(shapes) > 1 and not any(members[0].pod.spec.resource_claims for _, members in shapes):
            pairs = list(zip(shapes, slots, strict=True))
            is_explained = sum(min(count, len(shape.members)) for shape, count in pairs) < self.need.size
            self.short = tuple(
                shape.counter for shape, count in pairs if count < len(shape.members) or not is_explained
            )

    def _cause_on(self, freed: Freed, access: Access) -> Lack | None:
        """Return why the nodes in *freed* cannot help a pending job, or None if a member that lacked a node may fit.

        Either the nodes still lack resources, or they are reserved for another job. *access* says which nodes and
        reservations the job may use.
        """
        if not _any_on(freed, SlotCount.has_slot, self.short) or self._lacks_slots(freed):
            return NO_FREE_RESOURCES
        cause = NO_FREE_RESOURCES
        for shape in (shape for shape in self.need.shapes if shape.counter in self.short):
            for slots in self._by_area(shape, _shared(freed, shape.counter, self._slots, shape, freed.rows), access):
                bypassable = access.request_bypass(freed.reservations)
                if len(self._unreserved_slots(freed, shape, slots, bypassable).rows):
                    return None
                cause = Lack(next((each for each in freed.reservations if each not in bypassable), None))
        return cause

    def _has_too_few(self) -> bool:
        return sum(min(counter.most(), len(members)) for counter, members in self.need.shapes) < self.need.size

    def _lacks_min_resources(self, freed: Freed) -> bool:
        """Return True if the gang plugin would reject the group because its `minResources` are not available.

        *freed* describes the resources that were just freed, and caches the result. Jobs that borrow quota share one
        result if they have the same kind of PodGroup, priority and size. A job within its queue's guarantee is checked
        individually, because it can also count resources that other queues have borrowed. So is a restarting gang.
        """
        group = self.need.group
        if group is None or not needs_min_resources(group, self.need.minimum):
            return False
        if self._borrows and not group.is_restarting:
            lacks = _shared(freed, (group.form, self.need.minimum[0].priority, self._size), self._is_rejected, group)
        else:
            lacks = self._is_rejected(group)
        if lacks:
            self.short = ()  # the members may fit by now, and any node contributes to `minResources`
        return lacks

    def _is_rejected(self, group: Group) -> bool:
        plugin = self._finder.profile.gang_plugins.get(group.form)
        checks = (each.pre_place for each in self._finder.profile.pre_place if plugin and each.name == plugin.name)
        members = [member for shape in self.need.shapes for member in shape.members]
        rows = self._cluster.table.live_rows()
        with self._cluster.dry_run():
            return any(
                guarded(check, group, members, group.missing, rows).code is Code.UNSCHEDULABLE for check in checks
            )

    def _cause_on_all_nodes(self, freed: Freed, access: Access) -> Lack | None:
        shapes = self.need.shapes
        free = [self._by_area(shape, self._slots(shape, shape.counter.matching_rows()), access) for shape in shapes]
        if not self._suffice(free):
            self._note_short(_most_by_shape(free))
            return NO_FREE_RESOURCES
        rows = {row for areas in free for slots in areas for row in slots.rows.tolist()}
        reservations = self._core.queue.reservations.on(map(self._cluster.table.name, sorted(rows)))
        bypassable = access.request_bypass(reservations)
        left = [
            [self._unreserved_slots(freed, shape, slots, bypassable) for slots in areas]
            for shape, areas in zip(shapes, free, strict=True)
        ]
        if self._suffice(left):
            return None
        self._note_short(_most_by_shape(left))
        return Lack(next((each for each in reservations if each not in bypassable), None))

    # -- slots ----------------------------------------------------------------------------------------------------

    def _slots(self, shape: CountedShape, rows: Rows) -> _Slots:
        return _Slots(rows, shape.counter.on(rows)).without_zeros()

    def _by_area(self, shape: CountedShape, free: _Slots, access: Access) -> list[_Slots]:
        """Return how many of a job's identical pods fit on each node, separately for each GPU model that quota allows.

        The pods must all use one model: space for 3 on A100 nodes and for 2 on H100 nodes is not enough for 5. Without
        quotas per model, all nodes form one set. The counts are capped by the free DRA devices, and node sets where no
        pod fits are omitted.
        """
        areas = access.areas(shape.members[0], free.rows) if len(free.rows) else ()
        found = (self._with_devices(shape, free if area is free.rows else self._slots(shape, area)) for area in areas)
        return [slots for slots in found if len(slots.rows)]

    def _with_devices(self, shape: CountedShape, slots: _Slots) -> _Slots:
        if not (shape.members[0].pod.spec.resource_claims and len(slots.rows)):
            return slots
        allocators = (plugin for plugin in self._finder.profile.allocators if plugin.name in self.plugins)
        for plugin in allocators:
            with suppress(Unfinished, PluginError):  # leave slow searches and errors to the attempt
                most = plugin.member_slots(shape.members, slots.rows, Progress((), {}), counts_all=True)
                if most is not None:
                    slots = _Slots(slots.rows, np.minimum(slots.counts, most)).without_zeros()
        return slots

    def _unreserved_slots(
        self, freed: Freed, shape: CountedShape, slots: _Slots, bypassable: Collection[NodeReservation]
    ) -> _Slots:
        """Return how many of a job's identical pods fit per node, given nominated pods and other jobs' reservations.

        *slots* has the counts that ignore both. *bypassable* has the reservations that the job may use, and *freed*
        only caches the result. A gang that has started or is restarting may use further reservations, so its *slots*
        are returned unchanged.
        """
        group = self.need.group
        if group and (group.placed or group.is_restarting):
            return slots
        rows = slots.rows.tobytes()
        if not self._borrows or self.tenant_queue in _shared(freed, rows, self._nominated_queues, slots.rows):
            return self._subtract_nominations(shape, slots, bypassable)
        pod = shape.members[0].pod  # the nominations of other queues count alike against all borrowers
        key = shape.counter, rows, slots.counts.tobytes(), frozenset(bypassable), pod.priority, longest_run_s(pod)
        return _shared(freed, key, self._subtract_nominations, shape, slots, bypassable)

    def _nominated_on(self, rows: Rows) -> Iterator[PodInfo]:
        return chain.from_iterable(map(self._cluster.nominations.pods_on, map(self._cluster.table.name, rows.tolist())))

    def _nominated_queues(self, rows: Rows) -> set[Hashable]:
        quotas = self._cluster.groups.quotas
        return {quotas.queue_of(pod.pod) for pod in self._nominated_on(rows) if quotas}

    def _subtract_nominations(
        self, shape: CountedShape, slots: _Slots, bypassable: Collection[NodeReservation]
    ) -> _Slots:
        opened = {virtual_pod.uid for each in bypassable for virtual_pod in each.virtual_pods}
        if all(pod.uid in opened for pod in self._nominated_on(slots.rows)):  # nothing to subtract
            return slots
        with self._cluster.groups.together(self.need.minimum):
            nominated: Mapping[str, Amounts] = self._finder.nominated.amounts_against(
                shape.members[0], slots.rows, shape.counter.requests, without=opened
            )
        if not nominated:
            return slots
        return _Slots(slots.rows, np.minimum(slots.counts, shape.counter.on(slots.rows, nominated))).without_zeros()

    def _suffice(self, areas_by_shape: Sequence[Sequence[_Slots]]) -> bool:
        """Return True if the given pod counts per node could be enough to start the job.

        Each pod spec counts with the best of its alternative node sets, such as one per GPU model. With a required
        topology, a single domain must be enough.
        """
        level = self.need.level if self._layout == self._cluster.table.layout else None
        size = len(level.names) if level else 1
        total = np.zeros(size)
        for shape, areas in zip(self.need.shapes, areas_by_shape, strict=True):
            best = np.zeros(size)
            for rows, counts in areas:
                best = np.maximum(best, np.bincount(level.codes[rows], counts, size) if level else counts.sum())
            total += np.minimum(best, len(shape.members))
        if level:
            total[ABSENT] = 0
        return bool(total.max() >= self.need.size)


def _shared[T](freed: Freed, key: Hashable, compute: Callable[..., T], *arguments: object) -> T:
    """Return ``compute(*arguments)``, memoized under *key* in *freed*, the record of newly freed resources.

    Many pending jobs are checked against the same freed resources, and can share the result.
    """
    answer: T | None = freed.answers.get(key)
    if answer is None:
        answer = freed.answers[key] = compute(*arguments)
    return answer


def _any_on(freed: Freed, compute: Callable[[SlotCount, Rows], bool], counters: tuple[SlotCount, ...]) -> bool:
    return _shared(freed, (compute, counters), any, map(compute, counters, repeat(freed.rows)))


def _most_by_shape(areas_by_shape: Sequence[Sequence[_Slots]]) -> list[int]:
    return [max((int(slots.counts.sum()) for slots in areas), default=0) for areas in areas_by_shape]


def _out_of_service(table: NodeTable) -> Rows:
    """Return the nodes that are cordoned or have the taint of an outage or reboot. Such nodes usually recover."""
    rows = table.live_rows()
    has_state = [any(is_outage_taint(each.key) for each in taints or ()) for taints in table.taints.values]
    return rows[table.unschedulable[rows] | np.array(has_state, dtype=np.bool_)[table.taints.codes_of(rows)]]
