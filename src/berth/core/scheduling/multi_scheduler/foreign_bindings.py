"""Assumes in Berth's cache the pods that another scheduler is binding, while they wait for a volume or a device.

The other scheduler has assumed such a pod, and will bind it without rechecking the node. So Berth must count the pod
too. A nomination is not enough, because higher-priority pods would ignore it. They must preempt the pod as if it were
bound. Preempting such a pod deletes it, because Berth cannot cancel another scheduler's binding. A recent
kube-scheduler would only requeue a pod of its own that waits for a volume.

Two signs reveal such a binding: an unbound PVC with a selected node, and, since Kubernetes 1.35, `nominatedNodeName`.
If the pod does not fit on its nominated node, the nomination comes from a preemption, and the pod is not assumed.
"""

from collections.abc import Callable, Iterator
from typing import Final

import msgspec

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.storage import SELECTED_NODE, PersistentVolumeClaim
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import PERSISTENT_VOLUME_CLAIM
from berth.core.cluster.table.volumes import claims_of
from berth.core.framework.events import ASSIGNED_POD_DELETE
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.multi_scheduler.device_competitors import DeviceCompetitors
from berth.core.scheduling.multi_scheduler.foreign_backlogs import ForeignBacklogs
from berth.core.scheduling.multi_scheduler.foreign_pods import ForeignPods, has_valid_requests, is_ready, needs_devices
from berth.core.scheduling.wakeups import wake_pods
from berth.core.search.nodes.single_node_check import free_on, lacks

_LONGEST_S: Final = 600.0  # kube-scheduler gives up a binding by then, unless it is configured otherwise
_AFTER_VOLUME_S: Final = 5.0  # kube-scheduler looks for the volume each second, and then binds
_CHECK_S: Final = 1.0  # the precision of these limits

_ClaimKey = tuple[str, str]  # namespace and name


class _Binding(msgspec.Struct):
    pod: PodInfo
    until_s: float


class ForeignBindings:
    """Assumes in Berth's cache the pods that another scheduler is binding while they wait for a volume or a device.

    This keeps Berth's pods off their resources. *on_assumed* is called with each such pod and the name of its node.
    """

    def __init__(
        self,
        core: CoreState,
        foreign: ForeignPods,
        backlogs: ForeignBacklogs,
        devices: DeviceCompetitors,
        on_assumed: Callable[[PodInfo, str], None],
    ) -> None:
        self._core = core
        self._cluster = core.cluster
        self._tasks = core.tasks
        self._foreign = foreign
        self._backlogs = backlogs
        self._devices = devices
        self._on_assumed = on_assumed
        self._users: dict[_ClaimKey, dict[PodUid, Pod]] = {}  # the pending foreign pods of each claim
        self._bindings: dict[PodUid, _Binding] = {}
        self._is_checking = False

    def pod_waits(self, pod: PodInfo) -> None:
        keys = list(_claim_keys(pod))
        for key in keys:
            self._users.setdefault(key, {})[pod.uid] = pod.pod
        if keys or (has_valid_requests(pod) and needs_devices(self._cluster, pod)):
            self._sync_pod(pod, is_sign_new=bool(pod.pod.status.nominated_node_name))

    def pod_left(self, pod: Pod) -> None:
        """Stop tracking a pending pod that was bound or deleted. The pod's event handler updates the cache."""
        self._bindings.pop(pod.uid, None)
        if not self._users:
            return
        for key in _claim_keys(self._cluster.info(pod)):
            users = self._users.get(key, {})
            if users.pop(pod.uid, None) and not users:
                del self._users[key]

    def claim_changed(self, old: PersistentVolumeClaim | None, new: PersistentVolumeClaim | None) -> None:
        if claim := new or old:
            for pod in self._users.get((claim.metadata.namespace, claim.metadata.name), {}).values():
                if old and new and _selected(new) not in ("", _selected(old)):
                    self._backlogs.record_write(pod.uid)
                elif new and not (old and old.is_bound == new.is_bound):
                    self._backlogs.record_change(pod.uid)
                self._sync_pod(self._cluster.info(pod), is_sign_new=True)

    def _sync_pod(self, pod: PodInfo, *, is_sign_new: bool) -> None:
        """Assume another scheduler's pod in the cache if that scheduler seems to be binding it, or else forget the pod.

        The evidence is the pod's nominated node or the selected node of its PVC, and the pod must fit on that node.
        *is_sign_new* is True if the current event brought that evidence. The pod then takes precedence over Berth's
        assumed pods. Older evidence may be left over from an evicted pod, so the pod must then also fit next to the
        assumed pods, and to the nominated pods of at least its priority.
        """
        name = self._node_of(pod) if is_ready(pod) else ""
        if known := self._bindings.get(pod.uid):
            assumed_on = known.pod.pod.spec.node_name
            if pod.pod.status.conditions != known.pod.pod.status.conditions:  # its binding has failed
                self._forget(known.pod)
            elif not name and any(each.is_bound and _selected(each) == assumed_on for each in self._claims(pod)):
                known.until_s = min(known.until_s, self._tasks.now_s + _AFTER_VOLUME_S)
            elif name != assumed_on:
                self._forget(known.pod)
        row = self._cluster.table.row_of(name)
        if row is None or self._cluster.placed(pod.uid) is not None or not self._foreign.is_foreign(pod.pod):
            return
        unseen = self._foreign.unseen_on(row) if is_sign_new else ()
        nominated = () if is_sign_new else self._cluster.nominations.pods_on(name)
        counted = [each for each in nominated if each.priority >= pod.priority and has_valid_requests(each)]
        if lacks(self._cluster, free_on(self._cluster.table, row, without=unseen, added=counted), pod):
            return
        placed = pod.on(name)
        self._cluster.assume(placed, name)
        self._bindings[pod.uid] = _Binding(placed, self._tasks.now_s + _LONGEST_S)
        self._foreign.remove(pod.uid)
        if not all(claim.is_bound for claim in self._claims(pod)):
            self._devices.assume(pod, row)
        self._on_assumed(placed, name)
        if not self._is_checking:
            self._is_checking = True
            self._tasks.start(self._check())

    def _node_of(self, pod: PodInfo) -> str:
        """Return the pod's nominated node, or the selected node of one of its unbound PVCs, or an empty string.

        Bound PVCs are ignored, because they keep the selected-node annotation permanently.
        """
        selected = (_selected(each) for each in self._claims(pod) if not each.is_bound)
        return pod.pod.status.nominated_node_name or next(filter(None, selected), "")

    def _claims(self, pod: PodInfo) -> Iterator[PersistentVolumeClaim]:
        objects = self._cluster.objects
        return filter(None, (objects.get(PERSISTENT_VOLUME_CLAIM, name, space) for space, name in _claim_keys(pod)))

    async def _check(self) -> None:
        while self._bindings:
            await self._tasks.sleep_until(self._tasks.now_s + _CHECK_S)
            for each in list(self._bindings.values()):
                if self._tasks.now_s >= each.until_s or not self._foreign.is_foreign(each.pod.pod):
                    self._forget(each.pod)
        self._is_checking = False

    def _forget(self, pod: PodInfo) -> None:
        del self._bindings[pod.uid]
        self._devices.forget(pod.uid)
        self._cluster.forget(pod, pod.pod.spec.node_name)
        self._foreign.on_resources_freed(pod.pod.spec.node_name)
        wake_pods(self._core, ASSIGNED_POD_DELETE, pod.pod, None)
        if (pending := self._cluster.pending(pod.pod)) is None:
            return
        if self._foreign.is_foreign(pending):
            self._foreign.update(self._cluster.info(pending))
        else:  # a reload added the pod's profile, but skipped the pod because it was assumed
            self._core.queue.add(self._cluster.info(pending))


def _selected(claim: PersistentVolumeClaim) -> str:
    return claim.metadata.annotations.get(SELECTED_NODE, "")


def _claim_keys(pod: PodInfo) -> Iterator[_ClaimKey]:
    return ((pod.pod.metadata.namespace, each.name) for each in claims_of(pod.pod, pod.volumes))
