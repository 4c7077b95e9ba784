"""Connects user-written plugins to the scheduling loop: handles their notifications, and runs their background code."""

import math
from typing import Final

from berth.api.meta import PodUid
from berth.core.framework.interface import BackgroundPlugin
from berth.core.framework.status import error
from berth.core.framework.user_plugin_messages import (
    DataAwaited,
    Deferred,
    PermitDecided,
    PluginChanged,
    PodsChanged,
    PreEnqueueFailed,
)
from berth.core.messages.instructions import NO_ANSWER, Write
from berth.core.queueing.heap import KeyedHeap
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import Task
from berth.core.scheduling.failures import failed_scheduling
from berth.core.scheduling.wakeups import wake_pods
from berth.core.search.failure import Failure

_PRE_ENQUEUE_RETRY_S: Final = 10.0  # no event signals that a plugin has recovered, and each retry costs API writes


class UserPlugins:
    """Requeues, allows or rejects pods when user-written plugins ask for it, and manages their background tasks.

    A replica that is not the leader gets no timer events, so it runs no background code of plugins and reports none of
    their errors.
    """

    def __init__(self, core: CoreState) -> None:
        self._core = core
        self._tasks = core.tasks
        self._running: dict[BackgroundPlugin, list[Task[None]]] = {}
        self._changed: dict[PluginChanged, bool] = {}  # the notices since the last sync; True if one was repeated
        self._gated: dict[PodUid, PreEnqueueFailed] = {}
        self._retrying: set[PodUid] = set()
        self._deferred: KeyedHeap[PodUid, Deferred] = KeyedHeap()  # by `until_s`
        core.queue.on_data_awaited = lambda: core.notices.append(DataAwaited())

    def take_notices(self) -> None:
        core = self._core
        while core.notices:
            match core.notices.popleft():
                case PluginChanged() as notice:
                    core.queue.on_plugin_data()
                    self._requeue_for_plugin(notice)
                case DataAwaited():
                    self._sync_background_tasks()
                case Deferred() as notice:
                    self._note_deferred(notice)
                case PodsChanged() as notice:
                    wake_pods(core, PluginChanged(notice.plugin).cluster_event, None, notice)
                case PermitDecided(plugin, uid, rejection) if uid in core.waiting:
                    if rejection is None:
                        core.waiting[uid].allow(plugin)
                    else:
                        core.waiting[uid].reject(plugin, rejection)
                case PreEnqueueFailed() as notice if notice.pod.uid not in self._retrying:
                    self._note_gated(notice)
            self._tasks.run()

    @property
    def sync_at_s(self) -> float:
        has_work = self._changed or self._gated or any(plugin.is_suspended for plugin in self._running)
        return self._tasks.now_s if has_work else self.next_deferred_s

    @property
    def next_deferred_s(self) -> float:
        """The next time at which to retry a pending pod that a plugin has postponed with `not_before`, or infinity."""
        while (first := self._deferred.peek()) and not self._core.cluster.pending(first.pod):
            self._deferred.remove(first.pod.uid)
        return first.until_s if first else math.inf

    def sync(self) -> None:
        self._sync_background_tasks()
        self._core.queue.on_plugin_data()  # a reload may have removed the plugin
        while (first := self._deferred.peek()) and first.until_s <= self._tasks.now_s:
            self._deferred.remove(first.pod.uid)
            self._core.queue.activate([first.pod])
        self._core.notices.extend(notice for notice, came_again in self._changed.items() if came_again)
        self._changed.clear()
        while self._gated:
            self._tasks.start(self._report_and_retry(self._gated.popitem()[1]))

    def _sync_background_tasks(self) -> None:
        profiles = *self._core.profiles.by_name.values(), *self._core.profiles.retiring
        adapters = [each for profile in profiles for each in profile.background]
        suspended = {each.name for each in adapters if each.is_suspended}
        for each in (*self._running, *adapters):
            self._core.observer.plugin_suspended(each.name, each.name in suspended)
            if each not in adapters:
                for task in self._running.pop(each):
                    self._tasks.cancel(task)
                if all(other.name != each.name for other in adapters):
                    self._core.observer.plugin_removed(each.name)
            elif each not in self._running and not self._core.queue.stale.includes_any(each.kinds()):
                # A task that began with an empty watch could write as if the objects did not exist.
                self._running[each] = list(map(self._tasks.start, each.tasks()))

    def _requeue_for_plugin(self, notice: PluginChanged) -> None:
        """Requeue the pods that a plugin has rejected, after it reports a change, but at most once a second.

        Otherwise a plugin that reports a change in each attempt would retry its pods in a busy loop.
        """
        came_again = self._changed[notice] = notice in self._changed
        if not came_again:
            wake_pods(self._core, notice.cluster_event, None, None)
            queue = self._core.queue
            waiting = queue.sub_queues.unschedulable.awake.values()
            queue.activate([entry.pod for entry in waiting if entry.shortage and entry.shortage.has_reopened_node()])

    def _note_deferred(self, notice: Deferred) -> None:
        """Schedule the retry of a pod that a plugin has deferred until a given time.

        Only the earliest time per pod is stored, because the plugins report later times again during that retry.
        """
        cluster = self._core.cluster
        known = self._deferred.get(notice.pod.uid)
        if known is None or notice.until_s < known.until_s:
            self._deferred.put(notice.pod.uid, notice, notice.until_s)
        if len(self._deferred) > 2 * len(cluster.unscheduled):  # prune, because a retry may be weeks away
            for each in [each for each in self._deferred if not cluster.pending(each.pod)]:
                self._deferred.remove(each.pod.uid)

    def _note_gated(self, notice: PreEnqueueFailed) -> None:
        cluster = self._core.cluster
        if len(self._gated) > 2 * len(cluster.unscheduled):  # prune, because a standby replica never syncs
            self._gated = {uid: each for uid, each in self._gated.items() if cluster.pending(each.pod)}
        self._gated[notice.pod.uid] = notice

    async def _report_and_retry(self, notice: PreEnqueueFailed) -> None:
        tasks = self._tasks
        entry = self._core.queue.get(notice.pod.key)
        if entry is None or not entry.gated or entry.uid != notice.pod.uid:
            return
        tasks.emit(failed_scheduling(entry.pod, notice.message))
        tasks.emit(Write(NO_ANSWER, Failure(error(notice.message), nominated_node_name=None).patch(entry.pod)))
        self._retrying.add(entry.uid)
        await tasks.sleep_until(tasks.now_s + _PRE_ENQUEUE_RETRY_S)
        self._retrying.remove(entry.uid)
        if entry.gated:
            self._core.queue.activate([entry.pod])
