"""Defines `PreemptionPolicy`, which decides whom a pod may preempt and which nominations it must respect.

Preemption, the filters and the tools call a policy instead of comparing priorities. `PriorityPolicy` behaves like
kube-scheduler. Other policies can protect some pods, or rank victims by something other than priority.
"""

import math
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from itertools import compress
from types import MappingProxyType
from typing import Final, NamedTuple, Protocol, Self

import numpy as np
from numpy.typing import NDArray

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.columns import Amounts, Indices, Mask
from berth.core.cluster.pods import PodInfo

LEAVING_RANK: Final = -(2**31) - 1
"""The rank of a victim that is leaving anyway. It is below all priorities, and disruption budgets ignore the pod."""

CAPPED_RANK: Final = LEAVING_RANK + 2
"""With quotas, the rank of a terminating pod that ends in time only if its grace period is shortened."""

SLOW_RANK: Final = -(2**29)
"""With quotas, the rank of a terminating pod that would take so long that a running borrower is the better victim."""

ABOVE_PRIORITIES: Final = 2**31  # the priority of the unused cells of `PlacedPods`

WITHOUT_VICTIMS: Final = "without victims"
"""The `PreemptionPolicy.victims_key` of a pod that may evict no pod at all. It needs no dry run."""

PodFact = Callable[[PodInfo], float]
"""Reads one number from a pod, such as the time of its scheduling. The number must depend only on the pod."""

PROTECTED_CLASS: Final = ", and a plugin protects the pods of the PriorityClass "  # continues an `Obstacle`
RECLAIMED: Final = " reclaimed "  # in a victim's message, only if another queue has reclaimed the victim's resources
RECLAIMED_UP_TO_0_10: Final = " asked back "  # a new leader finishes the evictions that such a release has begun


class Preemptor(NamedTuple):
    """A pending pod or group for which preemption looks for victims.

    Attributes:
        pod: the pod, or the group's member with the lowest priority.
        members: all pods to place.
        now_s: the time of the attempt. With the default, no victim is protected by a minimum run time.
        is_placed_close: the group should span few racks. Victims of similar cost should then get equal ranks, so that
            topology can decide between them.
    """

    pod: PodInfo
    priority: int
    members: Sequence[PodInfo]
    now_s: float = math.inf
    is_placed_close: bool = False

    @classmethod
    def of(cls, pod: PodInfo, now_s: float = math.inf) -> Self:
        return cls(pod, pod.priority, (pod,), now_s)

    @classmethod
    def of_group(cls, members: Sequence[PodInfo], priority: int | None = None, now_s: float = math.inf) -> Self:
        """Return the preemptor for a group. Without a *priority*, the group has that of its lowest member."""
        lowest = min(members, key=lambda member: member.priority)
        return cls(lowest, lowest.priority if priority is None else priority, members, now_s)


class Cells(Protocol):
    """Finds pods in `PlacedPods`, the arrays over all bound and assumed pods. A *cell* is one pod's position there."""

    def cells_of(self, uids: Sequence[PodUid]) -> Indices:
        """Return each pod's index in the flattened arrays of `PlacedPods`, or -1 for a pod that is not in them."""

    def ask_families(self, ask: Callable[[PodInfo], int], where: Mask) -> Amounts:
        """Call *ask* for each pod that the mask *where* selects, and return the results as an array.

        *where* has the shape of the arrays in `PlacedPods`, and the results follow its flattened order. To save time,
        pods that differ only in their PVCs and pod index labels may share one call.
        """


class _ListedPods(NamedTuple):
    pods: Sequence[PodInfo]

    def cells_of(self, uids: Sequence[PodUid]) -> Indices:
        cells = {pod.uid: cell for cell, pod in enumerate(self.pods)}
        return np.array([cells.get(uid, -1) for uid in uids], dtype=np.intp)

    def ask_families(self, ask: Callable[[PodInfo], int], where: Mask) -> Amounts:
        return np.array([ask(pod) for pod in compress(self.pods, where.tolist())], dtype=np.int64)


class PlacedPods(NamedTuple):
    """The pods on nodes as parallel arrays, so that a policy can evaluate a whole cluster with NumPy.

    Each pod has one cell. Unused cells have a priority above that of any pod, and results for them are ignored.

    Attributes:
        priorities: the priority of each pod, or of its group if that takes precedence.
        facts: one array for each function in `PreemptionPolicy.facts`.
        cells: maps pods to cells, for data that cannot be a fact because it changes without a pod update.
    """

    priorities: Amounts
    facts: Sequence[NDArray[np.float64]]
    cells: Cells

    @property
    def is_used(self) -> Mask:
        """A mask of the array positions that describe a pod. The others are padding."""
        return self.priorities < ABOVE_PRIORITIES

    def put(self, mask: Mask, uids: Iterable[PodUid], *, value: bool) -> None:
        """Set the cells of some pods in a *mask* that is shaped like the arrays. Unknown pods are ignored."""
        cells = self.cells.cells_of(list(uids))
        mask.put(cells[cells >= 0], value)

    @classmethod
    def of(cls, pods: Sequence[PodInfo], facts: Sequence[PodFact]) -> Self:
        """Build the arrays for a list of *pods*, using each pod's own priority instead of its group's.

        *facts* are functions that each read one number from a pod. Each of them yields one more array.
        """
        priorities = np.array([pod.priority for pod in pods], dtype=np.int64)
        columns = [np.array([read(pod) for pod in pods], dtype=np.float64) for read in facts]
        return cls(priorities, columns, _ListedPods(pods))


Pods = Sequence[PodInfo]


class Shortfall(Protocol):
    """The amount by which a preemptor exceeds its queue's quota limits, which victims on any node must free."""

    def __bool__(self) -> bool: ...

    def concerns(self, pod: PodInfo) -> bool:
        """Return True if *pod* uses quota that the preemptor still lacks."""

    def move(self, pods: Pods, sign: int) -> None:
        """Update the quota still to be freed, after choosing *pods* as victims (*sign* -1) or sparing them (1)."""


class BrokenGang(NamedTuple):
    """A gang that a preemption would take below its minimum, so that all its *members* count as lost.

    *needed* are the victims that would have to be spared to keep the gang running.
    """

    needed: Pods
    members: Pods


class VictimRules(Protocol):
    """Constraints on a preemptor's set of victims as a whole, such as gang minimums and queue guarantees.

    Attributes:
        is_conditional: marks the pods whose eligibility depends on which other victims are chosen. The remaining
            candidates can be evicted in any combination.
    """

    is_conditional: Mask

    def unit_of(self, pod: PodInfo) -> tuple[Pods, int]:
        """Return the pods that must be evicted together with *pod*, and how many members its gang can lose.

        The number is how far the gang is above its minimum, so it is 0 if evicting *pod* breaks the gang. The sets that
        are returned for two pods are either equal or disjoint.
        """

    def broken(self, victims: Pods) -> list[BrokenGang]: ...

    def is_divided(self, members: Pods) -> bool:
        """Return True if a gang's members are in several queues, so that some can be evicted without the others."""

    def allows(self, victims: Pods) -> bool: ...

    def cuts_guarantee(self, victims: Pods) -> bool:
        """Return True if the *victims* together take another queue below a guarantee that it exceeds now."""

    def highest_priority(self, victims: Pods) -> float:
        """Return the highest priority of those *victims* that are not leaving anyway, or minus infinity."""

    def shortfall(self, victims: Pods) -> Shortfall:
        """Return the quota that the preemptor still lacks after *victims* are evicted, as a new object."""

    def without_limits(self) -> AbstractContextManager[None]:
        """Return a context in which simulated placements ignore queue limits."""


class Proposal(NamedTuple):
    """One way to make room: if the *victims* are evicted, the *members* fit on the nodes in their `spec.nodeName`.

    Attributes:
        violations: the number of victims that exceed a disruption budget.
        disruptions: the number of evicted units that belong to groups.
        relocated: the victims whose replacements must get a node at once, each with that node in `spec.nodeName`.
    """

    members: Pods
    victims: tuple[PodInfo, ...]
    violations: int = 0
    disruptions: int = 0
    relocated: Pods = ()


Search = Callable[["VictimRanks"], Proposal | None]
"""Returns the cheapest plan for one preemptor that evicts only the offered victims, or None."""


class VictimRanks(NamedTuple):
    """The pods that a preemptor may evict, and their order of preference. The arrays are shaped like `PlacedPods`.

    Attributes:
        may_evict: True for the pods that the preemptor may evict.
        ranks: preemption prefers victims of low rank. A rank is in the range of priorities, or is `LEAVING_RANK`.
        rules: constraints on the set of victims. With None, any set is allowed and a gang may fall below its minimum,
            as in kube-scheduler.
        last_resorts: if no plan exists, these functions are called in order. Each may offer more victims to a search.
        repelling: the potential victims whose anti-affinity repels the preemptor, each with the terms' topology keys.
            They must be evicted even from other nodes of the preemptor's domain.
    """

    may_evict: Mask
    ranks: Amounts
    rules: VictimRules | None = None
    last_resorts: Sequence[Callable[[Search], Proposal | None]] = ()
    repelling: Mapping[PodInfo, Sequence[str]] = MappingProxyType({})

    def last_resort(self, search: Search) -> Proposal | None:
        return next(filter(None, (resort(search) for resort in self.last_resorts)), None)


class Obstacle(NamedTuple):
    """The reason why a policy allowed too few victims for a preemptor.

    Attributes:
        text: a sentence for the preemptor's status message, or an empty string.
        until_s: the time at which the policy will allow more victims.
        is_behind: the guarantee of the preemptor's queue is reserved for an older job.
    """

    text: str = ""
    until_s: float = math.inf
    is_behind: bool = False


class Reclaim(NamedTuple):
    """Describes an eviction that moves resources from one tenant queue to another.

    *giver* is the victim's queue, *taker* is the preemptor's queue, and *note* is the message for the victim.
    """

    giver: str
    taker: str
    note: str

    @property
    def is_between_queues(self) -> bool:
        """False if a gang preempts a job of its own queue, to recover from a failure."""
        return self.giver != self.taker


class PreemptionPolicy(Protocol):
    """Decides whom a pod may preempt, and which nominations it must respect.

    The cluster's policy applies to all profiles.
    """

    @property
    def facts(self) -> Sequence[PodFact]:
        """Functions that each read one number from a running pod, such as the time at which it was scheduled.

        `rank_victims` receives their results in `PlacedPods.facts`, in addition to the pods' priorities.
        """

    def rank_victims(self, preemptor: Preemptor, pods: PlacedPods) -> VictimRanks:
        """Return which of *pods* the *preemptor* may evict, and which of those to evict first."""

    def victims_key(self, pod: PodInfo) -> Hashable | None:
        """Return a cache key that is equal for pending pods that may preempt the same victims.

        With plain priorities, this is the pod's priority. None means that no result may be shared with other pods.
        """

    def served(self, members: Sequence[PodInfo], needed: Sequence[PodInfo]) -> Iterable[Sequence[PodInfo]]:
        """Return the subsets of a group's pending *members* for which to try preemption, best first.

        *needed* are the members without which the group cannot start.
        """

    def stays_eligible(self, served: Sequence[PodInfo], placed: Sequence[PodInfo]) -> bool:
        """Return True if a gang may still evict its victims although only some of its members would get a node.

        The victims were chosen on behalf of the members in *served*. *placed* is the subset that would get a node.
        """

    def explain_failure(self, preemptor: Preemptor) -> Obstacle:
        """Return why the policy allowed too few victims. The text is empty if priorities are the cause."""

    def nomination_counts(self, nominated: Pod, against: Pod) -> bool:
        """Return True if the pending pod *against* must leave free the resources that *nominated* is nominated for."""

    def cache_key(self, pod: Pod) -> Hashable | None:
        """Return a cache key that is equal for pending pods that must respect the same nominated pods.

        With plain priorities, this is the pod's priority. None means that no result may be shared with other pods.
        """


class PriorityPolicy:
    """The policy of kube-scheduler: a pod may evict pods of lower priority, and may ignore their nominations.

    This is also the base class of the policy for tenant queues, which overrides the methods about quota.
    """

    facts: Sequence[PodFact] = ()

    @property
    def has_queues(self) -> bool:
        """True if tenant queues exist, so that quotas affect preemption as well as priorities."""
        return False

    def has_queue(self, _pod: Pod, /) -> bool:
        return False

    def awaits_quota(self, _pods: Sequence[PodInfo], /) -> bool:
        """Return True if pending pods are over a quota limit only until victims that are already chosen are gone.

        This policy has no quotas, so it always returns False.
        """
        return False

    def reclaims(self, _preemptors: Sequence[PodInfo], _victims: Sequence[PodInfo], /) -> dict[PodUid, Reclaim | None]:
        """Return, by victim UID, the tenant queue that loses resources by the eviction and the one that gains them.

        A value is None for an ordinary preemption by priority. This policy has no queues, so its result is empty.
        """
        return {}

    def terminating_borrowers(
        self, _preemptors: Sequence[PodInfo], _victims: Sequence[PodInfo], _now_s: float, /
    ) -> Sequence[PodInfo]:
        """Return the victims that are already terminating, and must get `maxReclaimGracePeriod`.

        This policy has no queues, so its result is empty.
        """
        return ()

    def protected_nominations(self, _pod: Pod, /) -> Iterable[tuple[PodInfo, str]]:
        """Return the nominated pods, with their nodes, whose whole topology domains the pod's anti-affinity must avoid.

        kube-scheduler checks only the nominated node itself, so this policy's result is empty.
        """
        return ()

    def counted_work(self, _victim: PodInfo, /) -> Iterable[tuple[str, str, int]]:
        """Return the quota that a victim uses, as (tenant queue, resource, amount), to measure the work that is lost.

        This policy has no queues, so its result is empty.
        """
        return ()

    def rank_victims(self, preemptor: Preemptor, pods: PlacedPods) -> VictimRanks:
        return VictimRanks(may_evict=pods.priorities < preemptor.priority, ranks=pods.priorities)

    def victims_key(self, pod: PodInfo) -> Hashable | None:
        return pod.priority

    def served(self, members: Sequence[PodInfo], needed: Sequence[PodInfo]) -> Iterable[Sequence[PodInfo]]:
        del needed
        return [members]

    def stays_eligible(self, served: Sequence[PodInfo], placed: Sequence[PodInfo]) -> bool:
        del served, placed
        return True

    def explain_failure(self, preemptor: Preemptor) -> Obstacle:
        del preemptor
        return Obstacle()

    def nomination_counts(self, nominated: Pod, against: Pod) -> bool:
        return nominated.priority >= against.priority

    def cache_key(self, pod: Pod) -> Hashable | None:
        return pod.priority
