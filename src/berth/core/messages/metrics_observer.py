"""The callbacks through which the core reports metrics. `berth.process.metrics` implements them."""

from collections.abc import Iterable, Mapping
from itertools import filterfalse

from berth.api.pod import Pod
from berth.core.framework.timing import PluginTimer
from berth.core.messages.queue_observer import QueueObserver


class Observer(QueueObserver):
    """A receiver of the core's measurements.

    This base class drops them. A subclass must not raise, and must not call the core.
    """

    wants_nodes = False

    def nodes_evaluated(self, pod: Pod, reasons: Mapping[str, str], scores: Mapping[str, Mapping[str, int]]) -> None:
        """A scheduling cycle has filtered and scored the nodes. Called only if `wants_nodes` is set.

        *reasons* maps each rejected node to its reason. *scores* has the weighted scores, by plugin and then by node.
        """

    def plugins_known(self, profile: str, names: Mapping[str, Iterable[str]]) -> None:
        """A profile became active. *names* lists its plugins by extension point."""

    def event_handled(self, event: str, seconds: float) -> None:
        """Cache and queue have processed the cluster event with this label."""

    def extension_point_ran(self, point: str, status: str, profile: str, seconds: float) -> None:
        """All plugins of *point*, such as ``PreFilter``, ran for one pod."""

    def plugins_evaluated(self, profile: str, point: str, names: Iterable[str], count: int) -> None:
        """The plugins in *names* ran at an extension point. *count* is the number of nodes, or 1 for a per-pod call."""

    def plugin_timer(self) -> PluginTimer | None:
        """A timer for the plugins in the next cycle. None if this cycle is not sampled."""
        return None

    def algorithm_finished(self, seconds: float) -> None:
        """A scheduling cycle ended, with or without a node."""

    def resize_checked(self, seconds: float) -> None:
        """The scheduling cycle of a deferred resize ended."""

    def attempt_finished(self, result: str, profile: str, seconds: float) -> None:
        """An attempt ended as ``unschedulable`` or ``error``."""

    def pod_scheduled(
        self, profile: str, attempts: int, sli_s: float, attempt_s: float, *, after_flush: bool = False
    ) -> None:
        """A pod was bound, *sli_s* after it first entered the active queue."""

    def group_attempt_finished(
        self, result: str, profile: str, algorithm_s: float, attempt_s: float, entity: str = "podgroup"
    ) -> None:
        """The scheduling attempt of a top-level pod group ended. Binding its members is not included."""

    def placements_generated(self, profile: str, count: int, entity: str = "podgroup") -> None:
        """PlacementGenerate ran for a group."""

    def placement_evaluated(self, profile: str, fits: bool, seconds: float, entity: str = "podgroup") -> None:
        """A pod group was tried on one candidate set of nodes, such as a rack."""

    def group_waits(self, cause: str, delta: int) -> None:
        """The number of groups that wait for this kind of cause has changed by *delta*."""

    def permit_waited(self, status: str, seconds: float) -> None:
        """A pod's wait in Permit ended."""

    def extender_called(self, extender: str, verb: str, result: str, seconds: float) -> None:
        """A call ended as ``success``, ``error`` or ``no_answer``."""

    def claim_created(self, ok: bool) -> None:
        """The creation of a ResourceClaim for extended resources ended."""

    def device_waited(self, profile: str, driver: str, status: str, seconds: float, has_conditions: bool) -> None:
        """A pod's wait for binding conditions ended. This is called for each of its devices."""

    def preemption_evaluated(self, preemptor: str, result: str, seconds: float) -> None:
        """A preempting plugin looked for victims for a ``pod``, ``podgroup`` or ``resize``."""

    def victims_chosen(self, preemptor: str, victims: int, violations: int, disruptions: int) -> None:
        """A preemption begins.

        *victims* counts the preempted pods, *violations* those that violate a PodDisruptionBudget, and *disruptions*
        the victims in pod groups, where members that are preempted together count once. *disruptions* is always 0 if
        the preemptor is a single pod.
        """

    def pod_preempted(self) -> None:
        """The API server has accepted the deletion of a victim of preemption or reclaim."""

    def spread_relaxed(self) -> None:
        """A pod was bound with its hard topology spread constraints treated as soft."""

    def preemption_paused(self) -> None:
        """Preemption was paused for a pod or gang, because it has preempted too often without being scheduled."""

    def pod_reclaimed(self, from_queue: str, to_queue: str) -> None:
        """A pod of the tenant queue *from_queue* is preempted, because *to_queue* reclaims borrowed resources."""

    def work_destroyed(self, queue: str, resource: str, amount_s: float) -> None:
        """A pod of a tenant queue is preempted. *amount_s* is its request for *resource* times its run time."""

    def quota_waited(self, queue: str, was_within_guarantee: bool, seconds: float) -> None:
        """A tenant's pod got a node *seconds* after its creation."""

    def preemption_executed(self, ok: bool, seconds: float, preemptor: str = "pod") -> None:
        """All victims of a preemption were deleted, or a deletion failed."""

    def plugin_failed(self, plugin: str, point: str, kind: str, message: str, /) -> None:
        """A user plugin failed at an extension point."""

    def plugin_has_data(self, plugin: str, timer: str, /) -> None:
        """A user plugin's periodic background task was started, or has returned a result."""

    def plugin_removed(self, plugin: str, /) -> None:
        """No profile uses a user's plugin any longer."""

    def plugin_suspended(self, plugin: str, is_suspended: bool) -> None:
        """Report whether the circuit breaker has suspended a user plugin. Called periodically."""

    def placeholder_refused(self) -> None:
        """The API server rejected or mutated a placeholder pod, or did not create it in time."""

    def pod_refused_by_kubelet(self) -> None:
        """The kubelet's admission check rejected a pod that Berth scheduled."""

    def devices_collided(self) -> None:
        """A device, or a part of one, is allocated twice."""

    def audit_found(self, kind: str) -> None:
        """The audit of the scheduler cache found an inconsistency. *kind* is its metric label."""

    def audited(self) -> None:
        """An audit of the scheduler cache against the informers' stores ended."""


class Steps:
    """Reports the durations and plugin evaluations of one profile's extension points to an `Observer`."""

    def __init__(self, profile: str, observer: Observer) -> None:
        self._profile = profile
        self.observer = observer
        self.now = observer.stopwatch

    def ran(self, point: str, status: str, since: float) -> float:
        """Report that *point* ran from *since* until now. Returns now."""
        now = self.now()
        self.observer.extension_point_ran(point, status, self._profile, now - since)
        return now

    def evaluated(self, point: str, names: tuple[str, ...], skipped: set[str], count: int) -> None:
        """Report the plugins in *names* that were not skipped. *count* is 1 for a pod, or the number of nodes."""
        ran = tuple(filterfalse(skipped.__contains__, names)) if skipped else names
        self.observer.plugins_evaluated(self._profile, point, ran, count)
