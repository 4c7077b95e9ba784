"""`Marks`: chooses the pods that are marked Unschedulable, which makes autoscalers add nodes for them.

Example: a Job has 1000 pods of 1 GPU, its queue may use 16, and no node has a GPU. Each pod is within the limit, but
nodes for more than 16 would stay empty. So 16 are marked. If other pods of the queue then take 4 GPUs, 12 stay marked.

Only equal units share the room below a limit. Otherwise a pod that no new node can help would keep nodes from others.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence

import msgspec

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.quotas.limits import refusal_of
from berth.core.cluster.quotas.quotas import Quotas
from berth.core.cluster.quotas.tree import QuotaQueue
from berth.core.cluster.slots import UNLIMITED, slots_in_queue

_Units = dict[PodUid, Sequence[PodInfo]]  # by the uid of the first pod, oldest first


class _Equals(msgspec.Struct, eq=False):
    """The failed units of one queue with equal demands and wishes. The use of *watched* matters to them."""

    key: Hashable
    watched: Sequence[QuotaQueue]
    marked: _Units = {}
    unmarked: _Units = {}


class Marks:
    """The units whose last attempt found no node. A unit whose mark must change is woken, so its attempt changes it."""

    def __init__(self, quotas: Quotas, wake: Callable[[Pod], None]) -> None:
        self._quotas = quotas
        self._wake = wake
        self._equals: dict[Hashable, _Equals] = {}
        self._by_queue: dict[QuotaQueue, dict[_Equals, None]] = {}
        self._unit_of: dict[PodUid, tuple[_Equals, PodUid]] = {}
        self._shrunk: dict[_Equals, None] = {}

    def __bool__(self) -> bool:
        return bool(self._equals)

    def may_mark(self, pods: Sequence[PodInfo]) -> bool:
        """Note that a unit has found no node. Returns True if the limits have room for it beside its marked equals."""
        for pod in pods:
            self.remove(pod.uid)
        unit = self._quotas.unit_of(pods)
        if unit is None:
            return True
        key = unit.queue, frozenset(unit.demand.items()), frozenset(map(_wishes, pods))
        equals = self._equals.get(key)
        if equals is None:
            equals = self._equals[key] = _Equals(key, ())
            self._watch(equals, unit.queue)
        is_marked = len(equals.marked) < self._room(pods)
        (equals.marked if is_marked else equals.unmarked)[pods[0].uid] = pods
        self._unit_of.update((pod.uid, (equals, pods[0].uid)) for pod in pods)
        return is_marked

    def remove(self, uid: PodUid) -> None:
        """Forget the unit that a pod belongs to."""
        if uid not in self._unit_of:
            return
        equals, first = self._unit_of[uid]
        for pod in equals.marked.pop(first, None) or equals.unmarked.pop(first):
            del self._unit_of[pod.uid]
        if equals.marked or equals.unmarked:
            self._shrunk[equals] = None
        else:
            del self._equals[equals.key]
            self._shrunk.pop(equals, None)
            self._watch(equals, None)

    def clear(self) -> None:
        for uid in list(self._unit_of):
            self.remove(uid)

    def follow_use(self, changed: Iterable[QuotaQueue]) -> None:
        """Review the marks in the *changed* queues, and those of the equals of removed units."""
        changing = self._shrunk
        self._shrunk = {}
        for queue in changed:
            changing |= self._by_queue.get(queue, {})
        for equals in changing:
            self._review(equals)

    def follow_objects(self) -> None:
        """Review all marks, because any limit may have changed."""
        for equals in self._equals.values():
            self._watch(equals, self._quotas.queue_of(_any_unit(equals)[0].pod))
            self._review(equals)

    def _review(self, equals: _Equals) -> None:
        room = self._room(_any_unit(equals))
        while len(equals.marked) > room:
            uid, pods = equals.marked.popitem()
            equals.unmarked[uid] = pods
            self._wake(pods[0].pod)
        while equals.unmarked and len(equals.marked) < room:
            uid = next(iter(equals.unmarked))
            pods = equals.marked[uid] = equals.unmarked.pop(uid)
            self._wake(pods[0].pod)

    def _room(self, pods: Sequence[PodInfo]) -> int:
        """Return the number of such units that the limits would let start."""
        if refusal_of(self._quotas, pods):
            return 0
        leaf = self._quotas.queue_of(pods[0].pod)
        demand = self._quotas.demand_of(pods)
        slots = min((slots_in_queue(queue, demand) for queue in (leaf.path if leaf else ())), default=UNLIMITED)
        return max(1, slots)  # one does fit, though its promise or its claims may be booked

    def _watch(self, equals: _Equals, leaf: QuotaQueue | None) -> None:
        for queue in equals.watched:
            del self._by_queue[queue][equals]
            if not self._by_queue[queue]:
                del self._by_queue[queue]
        equals.watched = [queue for queue in leaf.path if queue.spec.limit] if leaf else []
        if leaf and self._quotas.strict:
            equals.watched.append(self._quotas.root)
        for queue in equals.watched:
            self._by_queue.setdefault(queue, {})[equals] = None


def _wishes(pod: PodInfo) -> Hashable:
    """Return the fields that narrow a pod's choice of nodes."""
    spec = pod.pod.spec
    return bool(pod.volumes), msgspec.json.encode((spec.node_selector, spec.affinity, spec.tolerations))


def _any_unit(equals: _Equals) -> Sequence[PodInfo]:
    return next(reversed((equals.marked or equals.unmarked).values()))
