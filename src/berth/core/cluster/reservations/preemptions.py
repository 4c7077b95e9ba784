"""Tracks the preemptions in progress. The scheduler cache owns this state, so it survives a configuration reload.

A preemptor is not retried until its last victim begins to terminate. Otherwise it would evict further pods.

Source: k8s pkg/scheduler/framework/preemption/executor.go, ``IsPodRunningPreemption``.
"""

import math
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.pod_deadlines import grace_period_s
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.cluster.reservations.victim_policy import PriorityPolicy, Reclaim

SYSTEM_CRITICAL: Final = 2_000_000_000  # the priority of the class system-cluster-critical

_MOST_STUCK: Final = 1024  # bounds the memory; a forgotten victim may only be chosen once more


class Preemptions:
    """The state of the preemptions in progress. The eviction code writes it, and the search for victims reads it.

    Attributes:
        is_enabled: the setting `preemption` of the configuration.
        max_reclaim_grace_s: the argument `maxReclaimGracePeriod` of CapacityScheduling. Unused without quotas.
        capped: pods that were already terminating, and are deleted again with that period.
        policy: the cluster's policy. A reload may replace it, and a plugin may choose victims by another policy.
        gated: the preemptors whose last victim is not terminating yet.
        victims_of: by preemptor, the victims of its last preemption, including those that it shares with an earlier
            preemptor. The periodic sync drops an entry when none of them is left on the preemptor's nominated node.
        stuck: victims that did not terminate in time, oldest first. They are not chosen again.
        leaving: with quotas, the victims that are chosen but not terminating yet, with a `Reclaim` for each reclaimed
            one. Later preemptors may count on their resources, and do not evict them again.
        undeletable: victims that the API server refuses to delete. Each change makes a new set, which the recorder
            detects by identity.
        blocked: preemptors that would evict an undeletable victim. May include deleted and bound pods.
        unserved: preemptors that may find more victims when queue usage changes. May include deleted pods.
        may_relocate: True during the cycle of a guaranteed job that may evict pods within guarantee as a last resort.
        retry_at_s: the earliest time at which the policy will allow more victims for a pod that found too few.
    """

    def __init__(self, owners: ProfileOwners) -> None:
        self._owners = owners
        self.is_enabled = True
        self.max_reclaim_grace_s = 0
        self.capped: set[PodUid] = set()
        self.policy = PriorityPolicy()
        self.leaving: dict[PodUid, Reclaim | None] = {}
        self.undeletable: frozenset[PodUid] = frozenset()
        self.blocked: dict[PodUid, Pod] = {}
        self.unserved: set[PodUid] = set()
        self.may_relocate = False
        self.retry_at_s = math.inf
        self.gated: set[PodUid] = set()
        self.victims_of: dict[PodUid, frozenset[PodUid]] = {}
        self.stuck: dict[PodUid, None] = {}
        self._by_last_victim: dict[PodUid, set[PodUid]] = {}

    @contextmanager
    def relocating(self, *, is_allowed: bool = True) -> Iterator[None]:
        """Set `may_relocate` for the scheduling cycles in the `with` block."""
        outer = self.may_relocate
        self.may_relocate = is_allowed
        try:
            yield
        finally:
            self.may_relocate = outer

    def is_enabled_for(self, pod: Pod) -> bool:
        """Return True if the configuration enables preemption, or if *pod* has a system-critical priority.

        The pod's own `preemptionPolicy` is not checked, and may still forbid it. In a copy of a cluster, the
        configuration does not apply to kube-scheduler's pods, unless a queue covers them.
        """
        if self.is_enabled or pod.priority >= SYSTEM_CRITICAL:
            return True
        return self._owners.is_for_kube_scheduler(pod) and not self.policy.has_queue(pod)

    def capped_grace_s(self, victim: Pod, *, is_reclaimed: bool) -> int | None:
        """Return the grace period to request in the deletion of *victim*, or None if the victim keeps its own.

        The API server would also grant a period that is longer than the pod's own, so the cap is returned only if it is
        shorter.
        """
        cap_s = self.max_reclaim_grace_s
        return cap_s if is_reclaimed and cap_s < grace_period_s(victim) else None

    def victim_grace_s(self, victim: Pod) -> int:
        """Return the grace period that a chosen victim will get, or that a terminating one has got."""
        if victim.uid in self.capped:
            return self.max_reclaim_grace_s
        reclaim = self.leaving.get(victim.uid)
        is_reclaimed = reclaim is not None and reclaim.is_between_queues
        return self.capped_grace_s(victim, is_reclaimed=is_reclaimed) or grace_period_s(victim)

    def victims_chosen(self, preemptors: Iterable[PodUid], victims: Iterable[PodInfo]) -> None:
        self.victims_of.update(dict.fromkeys(preemptors, frozenset(victim.uid for victim in victims)))

    def victims_among(self, preemptor: PodUid, on_node: Iterable[PodUid]) -> tuple[PodUid, ...]:
        """Return those of a node's pods whose end *preemptor* waits for."""
        victims = self.victims_of.get(preemptor)
        return tuple(uid for uid in on_node if uid in victims) if victims else ()

    def started(self, preemptor: PodUid) -> None:
        self.gated.add(preemptor)

    def reached_last(self, preemptor: PodUid, victim: PodUid) -> None:
        """Record that *victim* is the last pod to evict for *preemptor*, which is not retried until it terminates."""
        self._by_last_victim.setdefault(victim, set()).add(preemptor)

    def pod_terminates(self, uid: PodUid) -> None:
        """Record that a pod is terminating or gone. A preemptor whose last victim it was may then be retried."""
        self.leaving.pop(uid, None)
        self.gated.difference_update(self._by_last_victim.pop(uid, ()))

    def pod_deleted(self, uid: PodUid) -> None:
        self.pod_terminates(uid)
        self.capped.discard(uid)

    def ended(self, preemptor: PodUid, last_victim: PodUid) -> None:
        self.gated.discard(preemptor)
        if others := self._by_last_victim.pop(last_victim, set()) - {preemptor}:
            self._by_last_victim[last_victim] = others

    def block(self, preemptors: Iterable[PodInfo]) -> None:
        self.blocked.update((preemptor.uid, preemptor.pod) for preemptor in preemptors)

    def mark_stuck(self, victims: Iterable[PodUid]) -> None:
        self.stuck.update(dict.fromkeys(victims))
        while len(self.stuck) > _MOST_STUCK:
            del self.stuck[next(iter(self.stuck))]
