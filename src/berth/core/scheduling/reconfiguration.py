"""Reloads the configuration in short steps, so that scheduling continues during the reload.

1. After `ConfigProposed`, the steps build the new profiles, and feed the existing objects to the new plugins.
2. `Reconfigured` activates all new profiles atomically.
3. Further steps reevaluate the pending pods and deferred resizes with the new profiles.

The cache, nominations, preemptions, attempt counts and backoffs are preserved. A binding in progress finishes with its
old plugins. The old code of a changed plugin may stay in memory until a restart.
"""

from collections.abc import Callable, Generator

from berth.api.pod import Pod
from berth.api.resize import RESIZE_PREEMPTION, is_resize_deferred
from berth.core.messages.core_events import (
    ConfigEvent,
    ConfigProposed,
    ConfigWithdrawn,
    Reconfigured,
    ReconfigureStep,
)
from berth.core.scheduling.binding_cycle import Bindings
from berth.core.scheduling.core_state import CoreState, queue_settings, switch_groups
from berth.core.scheduling.resizes import sync_resize


class Reconfiguration:
    """Handles the events of a configuration reload. *on_swap* is called as soon as the new profiles are active.

    Attributes:
        steps: the remaining work of the reload's current phase, or None. Each `ReconfigureStep` advances it once.
    """

    def __init__(self, core: CoreState, bindings: Bindings, on_swap: Callable[[], None]) -> None:
        self._core = core
        self._on_swap = on_swap
        self._placements = bindings.running
        self.steps: Generator[None] | None = None

    def handle(self, event: ConfigEvent) -> None:
        match event:
            case ReconfigureStep():
                self._step()
            case ConfigProposed():
                self.steps = self._core.profiles.propose(event.config, event.registry)
            case Reconfigured():
                self._swap()
            case ConfigWithdrawn():
                self.steps = None
                self._core.profiles.withdraw()

    def retire_plugins(self) -> None:
        """Drop the plugins that a reload has replaced, once no binding cycle uses them."""
        if self._core.profiles.retiring:
            self._core.profiles.retire(placement.profile for placement in self._placements)

    def _step(self) -> None:
        steps = self.steps
        self.steps = None
        for _ in steps or ():
            self.steps = steps
            return

    def _swap(self) -> None:
        core = self._core
        profiles = self._core.profiles
        profiles.accept()
        self._on_swap()
        core.queue.reconfigure(profiles.by_name, queue_settings(profiles.config, core.features, core.settings))
        switch_groups(core.cluster, profiles, core.features)
        self.steps = self._reevaluate_pods()

    def _reevaluate_pods(self) -> Generator[None]:
        self.retire_plugins()
        yield
        pending = self._core.cluster.unscheduled
        for key in list(pending):
            if pod := pending.get(key):
                self._reevaluate_pod(pod)
                yield
        if self._core.features.enabled(RESIZE_PREEMPTION):
            for placed in self._core.cluster.placed_pods():
                if is_resize_deferred(placed.info.pod):
                    self._reevaluate_resize(placed.info.pod)
                yield
        self._core.queue.is_reconsidering = False

    def _reevaluate_resize(self, pod: Pod) -> None:
        sync_resize(self._core, pod)
        if (entry := self._core.queue.get(pod.key)) and entry.uid == pod.uid:
            self._core.queue.reconsider(entry)

    def _reevaluate_pod(self, pod: Pod) -> None:
        cluster = self._core.cluster
        queue = self._core.queue
        entry = queue.get(pod.key)
        if pod.spec.scheduler_name not in self._core.profiles.by_name:
            if entry is not None:  # now another scheduler's pod, whose written nomination still counts
                queue.delete(pod)
                cluster.nominations.add(entry.info)
        elif entry is not None:
            queue.reconsider(entry)
        elif not (queue.is_in_flight(pod.uid) or cluster.is_assumed(pod.uid)):
            queue.add(cluster.info(pod))
