"""DevicePacking: places a pod where it strands the fewest devices.

A *shape* is a class of pods with equal requests and node constraints. A free device is *usable* for a shape if such a
pod still fits on the device's node. For example, most pods request 1 GPU and 8 CPUs. Node a has 2 GPUs and 16 CPUs
free, and node b has 2 GPUs and 64 CPUs. A pod with 1 GPU and 12 CPUs would leave too little CPU for the second GPU of
a. So a would lose two usable GPUs and b only one, and the plugin prefers b.

The loss is a weighted mean over the shapes of the running and pending pods. A shape weighs more if it has more pods,
and if the cluster has fewer usable devices for it. Only caches persist between cycles, so a replay gives the same
scores.

The plugin chooses the node, and not the device. It ignores devices that several nodes share, constraints between
devices, and every alternative of a request except the first.

Source of the idea: Weng et al., "Beware of Fragmentation", USENIX ATC 2023.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.contrib.device_effects import Effects, EffectsCache
from berth.contrib.device_room import WHOLE, Floats, FreeDevices, FreeDevicesReader, Indices, States, equals, hashes
from berth.v1 import Args, DeviceRequest, Nodes, Plugin, Pod, Scores, Shape

_MOST_SHAPES: Final = 96  # rarer ones change few decisions, and each costs time for every node
_MOST_REQUESTS: Final = 4  # of one shape; pods have one or two, but may have hundreds
# The next four were chosen on Alibaba's GPU trace. `hack/bench/packing.py` measures them.
_SMOOTH: Final = 0.04  # this part of a free device is usable only as far as there is CPU and memory for more pods
_LEAST_SUPPLY: Final = 8  # devices; keeps the weight of a shape finite when the shape fits on no node
_PER_FREE_DEVICE: Final = 0.005  # of equal losses the fuller node wins, so that empty nodes stay empty
_PER_FREE_CORE: Final = 0.0002  # the same for CPU; on nodes without devices, the other scores decide
_WORST_LOSS: Final = 4  # devices more than the best node, for the score 0; few pods strand more

Mask = NDArray[np.bool_]
Need = tuple[DeviceRequest, ...]


class DevicePackingArgs(Args, frozen=True):
    """The arguments of DevicePacking. If both lists are empty, all extended resources and all claims count."""

    resources: tuple[str, ...] = ()
    device_classes: tuple[str, ...] = ()
    only_pods_with_devices: bool = False
    respect_preferences: bool = False


class _Shapes:
    """The requests of the common pod shapes, as arrays. The arrays are rebuilt only if the set of shapes changes."""

    def __init__(self, needs: dict[Shape, Need]) -> None:
        distinct = {need: index for index, need in enumerate(dict.fromkeys(needs.values()))}
        selecting = {shape.selection: shape for shape in needs}
        selections = {selection: index for index, selection in enumerate(selecting)}
        self.index = {shape: index for index, shape in enumerate(needs)}
        self.requests = tuple(request for need in distinct for request in need)
        self.starts = np.cumsum([0, *map(len, distinct)])[:-1]
        self.selecting = list(selecting.values())
        self.need = np.array([distinct[need] for need in needs.values()], dtype=np.intp)
        self.selection = np.array([selections[shape.selection] for shape in needs], dtype=np.intp)
        self.cpu = np.array([[max(shape.requests["cpu"], 1)] for shape in needs], dtype=np.float32)
        self.memory = np.array([[max(shape.requests["memory"], 1)] for shape in needs], dtype=np.float32)

    def usable(self, resources: FreeDevices, selected: Mask) -> tuple[Floats, Floats]:
        """Return by shape and node the thousandths of devices that one pod can choose from, and that many can fill."""
        choice, size = resources.for_needs(self.requests, self.starts)
        copies = np.minimum(resources.cpu / self.cpu, resources.memory / self.memory)
        choice = choice.take(self.need, axis=0)
        choice *= (copies >= 1) & selected.take(self.selection, axis=0)
        np.maximum(copies, 0, out=copies)  # the node that stands for all without free devices may not fit the pod
        copies *= size.take(self.need, axis=0)
        return choice, np.minimum(choice, copies, out=copies)


class _Supply(NamedTuple):
    """The cluster's usable devices for each pod shape, in thousandths, and the node states they were computed from.

    The amounts are integers, so incremental updates give the same result as a full recount.
    """

    version: object
    keys: NDArray[np.int64]
    states: States
    selected: Mask
    amounts: NDArray[np.int64]


class DevicePacking(Plugin):
    """Prefers the node that loses the fewest usable devices, for the pods that run and wait."""

    args: DevicePackingArgs
    reads_devices = True
    ignorable = True  # an invalid slice, or the slow selector of one pod, must not fail the others

    def __init__(self) -> None:
        self.after_preferences = self.args.respect_preferences
        self._reader = FreeDevicesReader(
            self.args.resources, with_all=not (self.args.resources or self.args.device_classes)
        )
        self._demand: Mapping[Shape, int] = {}
        self._order = np.zeros(0, dtype=np.intp)
        self._counts = np.zeros(0, dtype=np.int64)
        self._shapes = _Shapes({})
        self._supply: _Supply | None = None
        self._cache = EffectsCache()

    def score_nodes(self, pod: Pod, nodes: Nodes) -> Scores:
        if _chooses_for_others(pod, with_preferred=self.after_preferences):
            return np.zeros(len(nodes))
        own = self.shape_of(pod)
        if self.args.only_pods_with_devices and not self._need(own):
            return np.zeros(len(nodes))
        self._update_demand(self.demand(_MOST_SHAPES))
        if not self._shapes.index:
            return np.zeros(len(nodes))
        losses, places = self._losses(own, nodes.positions)
        # The least loss must win alone, so round up. The root spends most points on the small differences.
        scores: NDArray[np.float64] = 100 - np.ceil(100 * np.sqrt((losses - losses.min()) / _WORST_LOSS))
        return np.maximum(scores, 0).take(places)

    def _update_demand(self, demand: Mapping[Shape, int]) -> None:
        if demand is self._demand:
            return
        if demand.keys() != self._demand.keys():
            self._shapes = _Shapes({shape: need for shape in demand if (need := self._need(shape))})
        index = self._shapes.index
        self._order = np.array([index[shape] for shape in demand if shape in index], dtype=np.intp)
        self._counts = np.array([count for shape, count in demand.items() if shape in index])
        self._demand = demand

    def _losses(self, own: Shape, feasible: Indices) -> tuple[NDArray[np.float64], Indices]:
        """Return the usable devices that each distinct feasible node would lose, and each node's place among these.

        The old and new states of the nodes that have changed go through the same arrays, and update the supply.
        """
        shapes = self._shapes
        nodes = self.nodes
        states = self._reader.states(nodes)
        selected = np.array([nodes.selected_by(shape) for shape in shapes.selecting])
        keys = states[0].astype(np.int64) + hashes(selected)
        version = shapes, self._reader.version, len(keys)
        old = self._supply
        if old is None or old.version != version:
            nothing = np.zeros(len(shapes.index), dtype=np.int64)
            old = _Supply(version, np.zeros_like(keys), np.zeros_like(states), selected, nothing)
            self._cache = EffectsCache()
        (changed,) = (keys != old.keys).nonzero()
        firsts, places = equals(keys.take(feasible))
        count = len(firsts)
        current = np.concatenate([feasible.take(firsts), changed])

        def calculate(some: Indices) -> Effects:
            now = current.take(some[some < len(current)])
            past = changed.take(some[len(now) :] - len(current))
            return self._effects(
                own,
                np.concatenate([states.take(now, axis=1), old.states.take(past, axis=1)], axis=1),
                np.concatenate([selected.take(now, axis=1), old.selected.take(past, axis=1)], axis=1),
            )

        effects = self._cache.of(own, np.concatenate([keys.take(current), old.keys.take(changed)]), calculate)
        added, removed = effects.usable.take(effects.column_of[count:].reshape(2, -1), axis=1).sum(axis=2).T
        supply = self._supply = _Supply(version, keys, states, selected, old.amounts + added - removed)

        order = self._order  # floats are added in the order of the demand, which a replay has too
        weights = self._counts / (supply.amounts.take(order) / WHOLE + _LEAST_SUPPLY)
        weights = (weights / weights.sum() / WHOLE).astype(np.float32)
        before, after = (effects.smoothed.take(order, axis=0) * weights[:, None, None]).sum(axis=0)
        losses = before - after + _PER_FREE_DEVICE * effects.free[1]
        return losses.take(effects.column_of[:count]) + _PER_FREE_CORE / 1000 * effects.cpu[:count], places

    def _effects(self, own: Shape, states: States, selected: Mask) -> Effects:
        shapes = self._shapes
        need = self._need(own)
        resources, traits, index_of, cpu = self._reader.distinct(states, selected, (*shapes.requests, *need))
        both = resources.before_and_after(own.requests["cpu"], own.requests["memory"], need)
        choice, fill = shapes.usable(both, np.concatenate([traits, traits], axis=1))
        usable = choice[:, : len(resources.cpu)].astype(np.int64)
        choice += np.float32(_SMOOTH) * (fill - choice)
        return Effects(usable, choice.reshape(len(choice), 2, -1), both.free_devices().reshape(2, -1), index_of, cpu)

    def _need(self, shape: Shape) -> Need:
        resources = self.args.resources
        classes = self.args.device_classes
        counted = tuple(
            each
            for each in shape.devices
            if not (resources or classes) or each.resource in resources or each.device_class in classes
        )
        if len(counted) < 2:  # noqa: PLR2004 - nothing to merge
            return counted
        numbers: dict[DeviceRequest, int] = {}
        for each in counted:
            one = each._replace(number=1)
            numbers[one] = numbers.get(one, 0) + each.number
        return tuple(one._replace(number=number) for one, number in numbers.items())[:_MOST_REQUESTS]


def _chooses_for_others(pod: Pod, *, with_preferred: bool) -> bool:
    """Return whether the pod's affinity selects its own labels, so that its placement decides the domain of its peers.

    Such a pod is not packed, because its peers would not fit next to it on the fullest node.
    """
    affinity = pod.spec.affinity and pod.spec.affinity.pod_affinity
    if not affinity:
        return False
    terms = list(affinity.required_during_scheduling_ignored_during_execution)
    if with_preferred:
        preferred = (term.pod_affinity_term for term in affinity.preferred_during_scheduling_ignored_during_execution)
        terms += (term for term in preferred if term.topology_key == "kubernetes.io/hostname")
    for selector in filter(None, (term.label_selector for term in terms)):
        labels = pod.metadata.labels
        is_in = (labels.get(rule.key) in rule.values for rule in selector.match_expressions if rule.operator == "In")
        if selector.match_labels.items() <= labels.items() and all(is_in):
            return True
    return False
