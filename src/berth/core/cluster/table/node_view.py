"""Node views: the nodes as a filter sees them, either as they are or in a *what-if*, with pods added and removed.

A filter must read everything about pods through its view. It asks for a sum per node, and says what each pod adds to
that sum. The same code then serves scheduling, nominated pods and preemption.

Example: NodeResourcesFit asks for the requested CPU, where each pod weighs its request. A node has 6 cores requested.
After preemption has removed a pod of 2 cores in a what-if, the same query returns 4.

A what-if holds only sums. It knows no rule and does not touch the node table. Its nodes are independent: a pod that
leaves one node is still there for all other nodes.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, Final, NamedTuple

import msgspec
import numpy as np

from berth.core.cluster.columns import Amounts, Indices, Mask, Rows
from berth.core.cluster.pods import PodInfo

_PODS_AT_ONCE: Final = 8192  # larger temporary arrays need fresh pages, which cost more than the calculation

Weigh = Callable[[PodInfo], int]
"""Returns a pod's contribution to a per-node sum, such as its CPU request.

The function is called once per `PodInfo.class_key`, so it may read only the fields in that key. With *by_family*, it is
called once per `PodInfo.family_key`, and must not read PVCs or `INDEX_LABELS` either.
"""


class VolumeLinks(NamedTuple):
    """The volumes of pods whose addition or removal is simulated. Each array has one element per pod and volume.

    Attributes:
        pods: the index of the pod.
        mounts: a small number that stands for this volume on this node.
        users: the number of real users of that mount.
    """

    pods: Indices
    mounts: Indices
    users: Amounts


class NodeView:
    """The interface through which filters read the pods on a set of nodes.

    This class shows the real state. A subclass shows a *what-if*, in which pods are hypothetically added or removed.
    Sums are int64 arrays with one entry per node in `rows`. A what-if caches each sum under its *key*, which must be
    unique across all plugins.
    """

    __slots__ = ("rows",)
    is_what_if = False

    def __init__(self, rows: Rows) -> None:
        self.rows = rows

    def at(self, indices: Indices) -> NodeView:
        """Return a view of a subset of this view's nodes, given as positions in `rows`."""
        return NodeView(self.rows[indices])

    def total(
        self, key: Hashable, count: Callable[[Rows], Amounts], weigh: Weigh, *, by_family: bool = False
    ) -> Amounts:
        """Return, for each node, the sum of `weigh(pod)` over the pods that this view shows on it.

        *count* must return the same sums for the real state, in a new array. *weigh* is applied only to pods that may
        be hypothetically added or removed. *key* identifies the sum for caching.

        Pass *by_family* if *weigh* ignores PVCs and pod index labels. Pods that differ only in those then share one
        call.
        """
        del key, weigh, by_family
        return count(self.rows)

    def change(self, key: Hashable, weigh: Weigh, *, by_family: bool = False) -> Amounts | None:
        """Return, for each node, the sum of `weigh(pod)` over hypothetically added pods minus that over removed pods.

        Returns None if this view shows the real state.

        For *key* and *by_family*, see `total`.
        """
        del key, weigh, by_family
        return None

    def change_of_users(self, key: Hashable, weigh: Weigh, may_use: Callable[[Amounts], Mask]) -> Amounts:
        """Return, for each node, how a simulated addition or removal of pods changes a sum over the users of some PVCs.

        The change is `weigh(pod)` summed over the added pods, minus that over the removed pods. It is cached under
        *key*, and is all zeros if this view shows the real state.

        *may_use* saves calls of *weigh*. It gets the pods' serial numbers in the volume index, and returns a mask of
        the pods that may use those PVCs. The other pods count as 0.
        """
        del key, weigh, may_use
        return np.zeros(len(self.rows), dtype=np.int64)

    def num_volumes(
        self, key: Hashable, count: Callable[[Rows], Amounts], links: Callable[[WhatIf], VolumeLinks]
    ) -> Amounts:
        """Return the number of volumes on each node. A volume counts once, however many pods share it.

        *count* returns these numbers for the real state. A view that simulates adding or removing pods also calls
        *links* for the volumes of those pods, and caches the result under *key*.
        """
        del key, links
        return count(self.rows)

    def from_movable[T](self, key: Hashable, make: Callable[[Sequence[PodInfo]], T], *, by_family: bool = False) -> T:
        """Return `make(pods)` for the pods that this view may hypothetically add or remove, cached under *key*.

        *make* receives one pod per equivalence class, and no pods if this view shows the real state.

        With *by_family*, pods that differ only in PVCs and pod index labels are in the same class.
        """
        del key, by_family
        return make(())

    def movable_on(self, index: int) -> list[tuple[int, PodInfo]]:
        """Return the pods whose addition to or removal from the node at *index* this view can simulate.

        Each comes with its index in `signs`, which tells whether the pod is currently added or removed.
        """
        del index
        return []

    def signs(self) -> Sequence[int]:
        """Return a live sequence with 1 for each hypothetically added pod, -1 for each removed pod, and 0 otherwise."""
        return ()

    def pods(self, index: int, real: Iterable[PodInfo]) -> Iterable[PodInfo]:
        """Return the *real* pods of the node at *index*, with any simulated additions and removals, which is slow."""
        del index
        return real


class LazySamples(Sequence[PodInfo]):
    """A lazily built sequence with one representative pod per equivalence class.

    Most callers never read it, and building a list of 50,000 pods takes 10 ms.
    """

    def __init__(self, count: int, make: Callable[[], Iterable[PodInfo]]) -> None:
        self._count = count
        self._make = make

    def __len__(self) -> int:
        return self._count

    def __getitem__(self, index: Any) -> Any:
        return self._pods[index]

    def __iter__(self) -> Iterator[PodInfo]:
        return iter(self._pods)

    @cached_property
    def _pods(self) -> list[PodInfo]:
        return list(self._make())


class MovablePods(msgspec.Struct, frozen=True, eq=False):
    """The pods that a `WhatIf` may hypothetically add or remove, such as preemption candidates, each on one node.

    Attributes:
        nodes: shape (pods,): the node of each pod, as an index into the rows of the what-if.
        classes: shape (pods,): the class of each pod, as an index into ``samples``.
        samples: one representative pod per equivalence class (`PodInfo.class_key`).
        pod: returns a pod by its index.
        families: ``classes`` and ``samples`` for the coarser `PodInfo.family_key`. None if that merges no classes.
        serials: shape (pods,): see `VolumeUse.serial`. The volumes of a pod without one take longer to find.
    """

    nodes: Indices
    classes: Indices
    samples: Sequence[PodInfo]
    pod: Callable[[int], PodInfo]
    families: tuple[Indices, Sequence[PodInfo]] | None = None
    serials: Amounts | None = None

    def __len__(self) -> int:
        return len(self.nodes)

    def __add__(self, other: MovablePods) -> MovablePods:
        coarse = self.by_family() + other.by_family() if self.families or other.families else None
        return MovablePods(
            np.concatenate((self.nodes, other.nodes)),
            np.concatenate((self.classes, other.classes + len(self.samples))),
            LazySamples(len(self.samples) + len(other.samples), lambda: (*self.samples, *other.samples)),
            lambda index: self.pod(index) if index < len(self) else other.pod(index - len(self)),
            None if coarse is None else (coarse.classes, coarse.samples),
            None if self.serials is None else np.concatenate((self.serials, np.zeros(len(other), dtype=np.int64))),
        )

    def by_family(self) -> MovablePods:
        """The same pods in coarser equivalence classes, which ignore differences in PVCs and pod index labels."""
        return MovablePods(self.nodes, *self.families, self.pod) if self.families else self

    def take(self, indices: Indices) -> MovablePods:
        families = self.families and (self.families[0][indices], self.families[1])
        return MovablePods(
            self.nodes[indices],
            self.classes[indices],
            self.samples,
            lambda i: self.pod(indices.item(i)),
            families,
            None if self.serials is None else self.serials[indices],
        )

    def by_node(self) -> tuple[Indices, Indices]:
        """Sort the pods by node. Returns their indices in that order, and the node of each."""
        order = np.argsort(self.nodes, kind="stable")
        return order, self.nodes[order]

    def weights(self, weigh: Weigh, *, by_family: bool = False) -> Amounts:
        """Return `weigh(pod)`, such as the CPU request, for each of these pods, as int64.

        *weigh* is called only once for pods that are identical for scheduling. With *by_family*, pods that differ only
        in their PVCs and pod index labels also share one call.
        """
        pods = self.by_family() if by_family else self
        return np.fromiter(map(weigh, pods.samples), dtype=np.int64, count=len(pods.samples))[pods.classes]

    def weights_of_users(self, weigh: Weigh, may_use: Callable[[Amounts], Mask]) -> Amounts:
        """Return `weigh(pod)` for each pod that may use the volumes that the caller is interested in, and else 0.

        *may_use* maps the pods' serial numbers in the volume index to a mask of possible users. A pod without volumes
        always gets 0.
        """
        weights = self.weights(lambda pod: bool(pod.volumes), by_family=True)
        if self.serials is not None:
            weights *= may_use(self.serials)
        chosen = np.flatnonzero(weights)
        weights[chosen] = [weigh(self.pod(index)) for index in chosen.tolist()]
        return weights


class WhatIf:
    """Simulates adding and removing pods on some nodes, as preemption does, without changing the node table.

    The per-node sums that filters have read are updated incrementally. Initially, no pod is added or removed.

    Attributes:
        signs: int8, shape (pods,): 1 for added pods, -1 for removed pods, else 0.
        reads: grows whenever a view reads something about pods.
    """

    def __init__(self, rows: Rows, pods: MovablePods) -> None:
        self.rows = rows
        self.pods = pods
        self.reads = 0
        self.signs = np.zeros(len(pods), dtype=np.int8)
        self._cache: dict[Hashable, Any] = {}
        self._updates: list[Callable[[Indices, int], None]] = []

    def at(self, indices: Indices) -> NodeView:
        """Return a `NodeView` in which Filter plugins see some nodes as if the simulated pods were added or removed.

        *indices* are positions in ``self.rows``, not in the node table. For example, if ``self.rows`` is [4, 7, 9], the
        indices [0, 2] select the nodes 4 and 9 of the table.
        """
        return _WhatIfView(self, indices)

    def move(self, pods: Indices, sign: int) -> None:
        """Simulate adding pods to their nodes (*sign* 1) or removing them (*sign* -1), and update the tracked sums.

        *pods* are indices into `self.pods`, without duplicates.
        """
        self.signs[pods] += sign
        for update in self._updates:
            update(pods, sign)

    def cached[T](self, key: Hashable, make: Callable[[], T]) -> T:
        self.reads += 1
        if key not in self._cache:
            self._cache[key] = make()
        value: T = self._cache[key]
        return value

    def track_total(self, sums: Amounts, weights: Amounts) -> Amounts:
        """Keep a per-node total, such as requested CPU, up to date while pods are hypothetically added and removed.

        *sums* has the real total of each node, and *weights* the contribution of each pod in `self.pods`. *sums* is
        adjusted in place, at once and after each later `move`, and is returned.
        """
        nodes = self.pods.nodes
        if np.count_nonzero(weights):
            np.add.at(sums, nodes, weights * self.signs)
            self._updates.append(lambda pods, sign: np.add.at(sums, nodes[pods], sign * weights[pods]))
        return sums

    def track_volumes(self, sums: Amounts, links: VolumeLinks) -> Amounts:
        """Keep the number of volumes per node up to date while pods are hypothetically added and removed.

        *sums* has the real numbers. It is adjusted in place and returned. *links* says which pod uses which volume. A
        node's number changes when a volume gets its first user on that node, or loses its last one.
        """
        if not len(links.pods):
            return sums
        nodes = self.pods.nodes
        mounts = links.mounts[np.argsort(links.pods, kind="stable")]
        sizes = np.bincount(links.pods, minlength=len(nodes))
        ends = np.cumsum(sizes)
        users, last_link = np.empty((2, mounts.max() + 1), dtype=np.int64)
        users[links.mounts] = links.users

        def update(pods: Indices, sign: int) -> None:
            counts = sizes[pods]
            if counts.min(initial=1) == counts.max(initial=1):  # each pod has one link
                moved = ends[pods] - 1
            else:
                moved = np.repeat(ends[pods] - np.cumsum(counts), counts) + np.arange(counts.sum())
                pods = np.repeat(pods, counts)
            touched = mounts[moved]
            was_used = users[touched] > 0
            np.add.at(users, touched, sign)
            last_link[touched] = moved  # if several of the pods share a mount, only one of them changes the sum
            np.add.at(sums, nodes[pods[(was_used != (users[touched] > 0)) & (last_link[touched] == moved)]], sign)

        for sign in (1, -1):
            for start in range(0, len(nodes), _PODS_AT_ONCE):
                if len(pods := np.flatnonzero(self.signs[start : start + _PODS_AT_ONCE] == sign)):
                    update(start + pods, sign)
        self._updates.append(update)
        return sums


class _WhatIfView(NodeView):
    __slots__ = ("_indices", "_what_if")
    is_what_if = True

    def __init__(self, what_if: WhatIf, indices: Indices) -> None:
        super().__init__(what_if.rows[indices])
        self._what_if = what_if
        self._indices = indices

    def at(self, indices: Indices) -> NodeView:
        return _WhatIfView(self._what_if, self._indices[indices])

    def total(
        self, key: Hashable, count: Callable[[Rows], Amounts], weigh: Weigh, *, by_family: bool = False
    ) -> Amounts:
        what_if = self._what_if

        def track() -> Amounts:
            return what_if.track_total(count(what_if.rows), what_if.pods.weights(weigh, by_family=by_family))

        return what_if.cached(key, track)[self._indices]

    def change_of_users(self, key: Hashable, weigh: Weigh, may_use: Callable[[Amounts], Mask]) -> Amounts:
        what_if = self._what_if

        def track() -> Amounts:
            sums = np.zeros(len(what_if.rows), dtype=np.int64)
            return what_if.track_total(sums, what_if.pods.weights_of_users(weigh, may_use))

        return what_if.cached(key, track)[self._indices]

    def change(self, key: Hashable, weigh: Weigh, *, by_family: bool = False) -> Amounts:
        return self.total(key, lambda rows: np.zeros(len(rows), dtype=np.int64), weigh, by_family=by_family)

    def num_volumes(
        self, key: Hashable, count: Callable[[Rows], Amounts], links: Callable[[WhatIf], VolumeLinks]
    ) -> Amounts:
        what_if = self._what_if
        return what_if.cached(key, lambda: what_if.track_volumes(count(what_if.rows), links(what_if)))[self._indices]

    def from_movable[T](self, key: Hashable, make: Callable[[Sequence[PodInfo]], T], *, by_family: bool = False) -> T:
        pods = self._what_if.pods
        return self._what_if.cached(key, lambda: make((pods.by_family() if by_family else pods).samples))

    def movable_on(self, index: int) -> list[tuple[int, PodInfo]]:
        movable = self._what_if.pods
        node = self._indices.item(index)
        order, nodes = self._what_if.cached(MovablePods, movable.by_node)
        return [(i, movable.pod(i)) for i in order[nodes.searchsorted(node) : nodes.searchsorted(node + 1)].tolist()]

    def signs(self) -> Sequence[int]:
        return self._what_if.signs.data

    def pods(self, index: int, real: Iterable[PodInfo]) -> Iterable[PodInfo]:
        here = self.movable_on(index)
        signs = self.signs()
        removed = {pod.uid for i, pod in here if signs[i] < 0}
        return [pod for pod in real if pod.uid not in removed] + [pod for i, pod in here if signs[i] > 0]
