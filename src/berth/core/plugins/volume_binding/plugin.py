"""VolumeBinding: places a pod on a node where its PersistentVolumeClaims have volumes or can get them.

PreFilter rejects unbound claims, unless their class has the mode ``WaitForFirstConsumer``. Filter searches volumes.
Score needs the gate StorageCapacityScoring. Reserve assumes the volumes. PreBind writes them and waits until the claims
are bound. All rejections are unresolvable.

Upstream checks the claims once a second, while Berth binds the pod as soon as they are bound. If two volumes of a pod
name the same claim, Berth needs one PersistentVolume, and upstream two. The score leaves out a CSIStorageCapacity
without ``capacity``, where upstream's attempt fails. Of equally large volumes or capacities, Berth takes the one that
it saw first.

Source: k8s pkg/scheduler/framework/plugins/volumebinding/volume_binding.go; KEP-490, KEP-1472 and KEP-4049.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import partial
from typing import Any, Final

import numpy as np

from berth.api.quantity import QuantityError, nano_value, value
from berth.api.storage import (
    MIGRATED_PLUGINS,
    WAIT_FOR_FIRST_CONSUMER,
    CsiDriver,
    CsiNode,
    CsiStorageCapacity,
    PersistentVolumeClaim,
    StorageClass,
)
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import (
    CSI_DRIVER,
    CSI_NODE,
    CSI_STORAGE_CAPACITY,
    PERSISTENT_VOLUME,
    PERSISTENT_VOLUME_CLAIM,
    STORAGE_CLASS,
)
from berth.core.cluster.stores.objects import Follow, Kind
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.volumes import ClaimUse, claims_of
from berth.core.config.plugin_args import VolumeBindingArgs
from berth.core.framework.cycle_state import GROUP_STATE, WRITES_VOLUMES, CycleState, StateKey
from berth.core.framework.events import Action, ClusterEvent, Hint, HintError, Registration, Resource
from berth.core.framework.handle import Handle, WriteError
from berth.core.framework.interface import ALL_NODES, SKIP_FILTER, PreFilterResult, Rejections, Scope, Scores
from berth.core.framework.status import SKIP, SUCCESS, PluginError, Status, error, unresolvable
from berth.core.plugins.helpers.hints import before_and_after, for_all_pods, queue_if, required
from berth.core.plugins.helpers.storage import (
    CLAIMS,
    claim_not_found,
    hint_for_claim,
    likeness_by_volumes,
    not_owner,
    owns,
    signature,
)
from berth.core.plugins.volume_binding.pod_volumes import PodVolumes
from berth.core.plugins.volume_binding.storage_scorer import DEFAULT_SHAPE, UtilizationScorer
from berth.core.plugins.volume_binding.volume_search import (
    BIND_CONFLICT,
    NODE_CONFLICT,
    NOT_ENOUGH_SPACE,
    VOLUME_NOT_FOUND,
    UnboundClaim,
    VolumeClaims,
    VolumeSearch,
)

REASONS: Final = {
    NODE_CONFLICT: "node(s) didn't match PersistentVolume's node affinity",
    BIND_CONFLICT: "node(s) didn't find available persistent volumes to bind",
    NOT_ENOUGH_SPACE: "node(s) did not have enough free storage",
    VOLUME_NOT_FOUND: "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)",
}
REASON_UNBOUND: Final = "pod has unbound immediate PersistentVolumeClaims"

_LOST: Final = "Lost"
_POLL_S: Final = 1.0  # the deletion of the node or the pod does not wake the wait

_CLAIMS: Final = StateKey[VolumeClaims]("VolumeBinding")
_ASSUMED: Final = StateKey[PodVolumes | None]("VolumeBinding/assumed")


class VolumeBinding:
    """Filters nodes by the pod's claims, and binds the claims before the pod.

    Its methods raise `PluginError` if a claim, a class or a volume is malformed.
    """

    name = "VolumeBinding"
    scope = Scope.ROW
    reach = Scope.NODE

    def __init__(self, args: VolumeBindingArgs | None, handle: Handle) -> None:
        args = args or VolumeBindingArgs()
        self._cluster = handle.cluster
        self._writer = handle.writer
        self._search = VolumeSearch(handle)
        self._timeout_s = float(args.bind_timeout_seconds)
        self._size_of = nano_value if handle.behaviours.storage_capacity_is_compared_exactly else value
        self._scorer = None
        if handle.gates.enabled("StorageCapacityScoring"):
            self._scorer = UtilizationScorer(args.shape or DEFAULT_SHAPE)

    def follows(self) -> Sequence[Follow]:
        return self._search.follows

    def kinds(self) -> Sequence[Kind[Any]]:
        claims = (PERSISTENT_VOLUME_CLAIM, PERSISTENT_VOLUME, STORAGE_CLASS)
        return (*claims, CSI_NODE, CSI_DRIVER, CSI_STORAGE_CAPACITY)

    def events_to_register(self) -> Sequence[Registration]:
        changed = Action.ADD | Action.UPDATE
        return (
            for_all_pods(ClusterEvent(Resource.STORAGE_CLASS, changed), _has_new_topologies),
            Registration(ClusterEvent(Resource.PERSISTENT_VOLUME_CLAIM, changed), hint_for_claim, CLAIMS),
            Registration(ClusterEvent(Resource.PERSISTENT_VOLUME, changed)),
            Registration(ClusterEvent(Resource.NODE, Action.ADD | Action.UPDATE_NODE_LABEL)),
            for_all_pods(ClusterEvent(Resource.CSI_NODE, changed), _has_new_migrations),
            Registration(ClusterEvent(Resource.CSI_DRIVER, Action.UPDATE), _hint_for_csi_driver),
            for_all_pods(
                ClusterEvent(Resource.CSI_STORAGE_CAPACITY, changed), partial(_has_more_capacity, self._size_of)
            ),
        )

    def sign(self, pod: PodInfo) -> Hashable:
        return signature(pod)

    def likeness(self, pod: PodInfo) -> bytes | None:
        return (
            likeness_by_volumes(self._cluster.objects, pod, lambda volume: volume.spec.node_affinity)
            if pod.volumes
            else b""
        )

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        if not pod.volumes:
            return SKIP_FILTER
        uses = tuple(claims_of(pod.pod, pod.volumes))
        if not uses:
            return SKIP_FILTER
        for use in uses:
            fault = self._fault_of(use, pod)
            if fault:
                return PreFilterResult(unresolvable(fault))
        claims = self._claims_by_state(dict.fromkeys(use.name for use in uses), pod)
        if claims is None:
            return PreFilterResult(unresolvable(REASON_UNBOUND))
        state.write(_CLAIMS, claims)
        return ALL_NODES

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del pod
        return self._search.find(state.read(_CLAIMS), nodes.rows).codes

    def rejection(self, code: int) -> Status:
        return unresolvable(*(reason for number, reason in REASONS.items() if code & number))

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        del state, pod, rows
        return SKIP if self._scorer is None else SUCCESS

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        claims = state.read(_CLAIMS) if pod.volumes and self.name not in state.skip_filter else None
        if self._scorer is None or claims is None or not claims.waiting:
            return np.zeros(len(rows), dtype=np.int64)
        return self._scorer.scores(self._search.find(claims, rows), rows)

    def reserve(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        if not pod.volumes or self.name in state.skip_filter:
            return SUCCESS
        claims = state.read(_CLAIMS)
        if not claims.waiting:
            state.write(_ASSUMED, None)
            return SUCCESS
        row = self._cluster.table.row_of(node_name)
        if row is None:
            raise PluginError(f'node "{node_name}" not found')
        assumed = PodVolumes(self._cluster, self._search, node_name)
        assumed.assume(self._search.find(claims, np.array([row], dtype=np.intp)))
        state.write(_ASSUMED, assumed)
        return SUCCESS

    def unreserve(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        del node_name
        assumed = self._assumed(state, pod)
        if assumed is not None:
            assumed.restore()

    def pre_bind_pre_flight(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del node_name
        return SKIP if self._assumed(state, pod) is None else SUCCESS

    async def pre_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        del node_name
        assumed = self._assumed(state, pod)
        if assumed is None:  # without the gate NominatedNodeNameForExpectation, no pre-flight has skipped the pod
            return SUCCESS
        writer = self._writer
        if writer is None:
            return error("nobody writes volumes and claims here")
        state.write(WRITES_VOLUMES, True)
        wait = writer.wait(self._timeout_s)
        with self._cluster.volume_waits.waking(wait.wake, assumed.awaited()):
            try:
                await (assumed.write(writer) if state.get(GROUP_STATE) is None else assumed.write_shared(writer, wait))
            except WriteError as fault:
                assumed.restore()
                return error(str(fault))
            while await wait.pause(_POLL_S):
                try:
                    if not self._is_pending(assumed, pod):
                        return SUCCESS
                except PluginError as fault:
                    return error(f"binding volumes: {fault}")
        return error("binding volumes: context deadline exceeded")

    def _is_pending(self, assumed: PodVolumes, pod: PodInfo) -> bool:
        pending = assumed.pending()
        if pending and self._cluster.placed(pod.uid) is None:
            raise PluginError(f'pod does not exist any more: pod "{pod.pod.metadata.name}" not found')
        return pending

    def _assumed(self, state: CycleState, pod: PodInfo) -> PodVolumes | None:
        if not pod.volumes or self.name in state.skip_filter:
            return None
        return state.get(_ASSUMED)

    def _fault_of(self, use: ClaimUse, pod: PodInfo) -> str:
        """The reason why the pod cannot use this claim, or an empty string."""
        namespace = pod.pod.metadata.namespace
        claim = self._cluster.objects.get(PERSISTENT_VOLUME_CLAIM, use.name, namespace)
        if claim is None:
            if use.is_ephemeral:
                return f'waiting for ephemeral volume controller to create the persistentvolumeclaim "{use.name}"'
            return claim_not_found(use.name)
        if claim.status.phase == _LOST:
            volume = claim.spec.volume_name
            return f'persistentvolumeclaim "{use.name}" bound to non-existent persistentvolume "{volume}"'
        if claim.metadata.deletion_timestamp is not None:
            return f'persistentvolumeclaim "{use.name}" is being deleted'
        return not_owner(pod.pod, claim) if use.is_ephemeral and not owns(pod.pod, claim) else ""

    def _claims_by_state(self, names: Iterable[str], pod: PodInfo) -> VolumeClaims | None:
        """Sort the pod's claims into bound ones and those that wait for a node.

        None if a claim with immediate binding is still unbound.
        """
        namespace = pod.pod.metadata.namespace
        bound: list[PersistentVolumeClaim] = []
        waiting: list[UnboundClaim] = []
        for name in names:
            claim = self._cluster.assumed_claims.get(name, namespace)
            if claim is None:
                raise PluginError(f'error getting PVC "{namespace}/{name}": {claim_not_found(name)}')
            if claim.is_bound:
                bound.append(claim)
                continue
            storage_class = self._delayed_binding_class(claim)
            if storage_class is None or claim.spec.volume_name:
                return None
            waiting.append(self._search.with_candidates(claim, storage_class))
        return VolumeClaims(tuple(bound), tuple(waiting), self._cluster.group_of(pod.pod) is not None)

    def _delayed_binding_class(self, claim: PersistentVolumeClaim) -> StorageClass | None:
        name = claim.class_name
        found = self._cluster.objects.get(STORAGE_CLASS, name) if name else None
        if found is None:
            return None
        if found.volume_binding_mode is None:
            raise PluginError(f'VolumeBindingMode not set for StorageClass "{name}"')
        return found if found.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER else None


def _has_new_topologies(old: Any, new: Any) -> bool:
    before, after = before_and_after(StorageClass, old, new)
    return before is None or before.allowed_topologies != after.allowed_topologies


def _has_new_migrations(old: Any, new: Any) -> bool:
    before, after = before_and_after(CsiNode, old, new)
    if before is None:
        return True
    migrated = (node.metadata.annotations.get(MIGRATED_PLUGINS, "") for node in (before, after))
    return len(set(migrated)) > 1


def _hint_for_csi_driver(pod: PodInfo, old: Any, new: Any) -> Hint:
    before = required(CsiDriver, old)
    after = required(CsiDriver, new)
    named = any(volume.csi is not None and volume.csi.driver == after.metadata.name for volume in pod.volumes)
    return queue_if(named and bool(before.spec.storage_capacity) and not after.spec.storage_capacity)


def _has_more_capacity(size_of: Callable[[str], int], old: Any, new: Any) -> bool:
    before, after = before_and_after(CsiStorageCapacity, old, new)
    if before is None:
        return True
    try:
        limits = [None if each.limit is None else size_of(each.limit) for each in (before, after)]
    except QuantityError as error:
        raise HintError(f"csistoragecapacity {after.metadata.name}: {error}") from error
    return limits[1] is not None and (limits[0] is None or limits[1] > limits[0])
