"""Reads what the plugin needs from a DaemonSet, and finds the nodes that lack its pod."""

import logging
from collections.abc import Mapping, Sequence
from itertools import chain
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.contrib.daemon_set_room.observation import MISSING, UNWANTED, Floats
from berth.v1 import Nodes, Object, Plugin, Pod, Shape

_LOG = logging.getLogger(__name__)


class Daemon(NamedTuple):
    """One generation of a DaemonSet.

    Attributes:
        label_sets: each of its pods has all labels of one of these sets.
    """

    namespace: str
    name: str
    uid: str
    generation: int
    priority_class_name: str
    shape: Shape
    label_sets: tuple[dict[str, str], ...]

    @property
    def requests(self) -> dict[str, int]:
        """What its pod takes from a node, including the node's limit of pods."""
        return {name: amount for name, amount in self.shape.requests.items() if amount > 0} | {"pods": 1}

    def has_pod(self, nodes: Nodes) -> NDArray[np.bool_]:
        return np.array([pod is not None for pod in self._oldest_pods(nodes)], dtype=np.bool_)

    def states(self, nodes: Nodes) -> Floats:
        """Return the DaemonSet's row of an `Observation`."""
        is_wanted = nodes.selected_by(self.shape)
        if not is_wanted.any():
            return np.full(len(nodes), UNWANTED)
        if_wanted = [MISSING if pod is None else max(pod.scheduled_at_s, 0.0) for pod in self._oldest_pods(nodes)]
        return np.where(is_wanted, if_wanted, UNWANTED)

    def pod_requests(self, nodes: Nodes, resources: Sequence[str]) -> Floats:
        """Return what its pod takes from each node, in shape (resources, nodes). The template may differ."""
        pods = self._oldest_pods(nodes)
        taken = [{**pod.requests, "pods": 1} if pod is not None and self._owns(pod) else {} for pod in pods]
        return np.array([[each.get(name, 0) for each in taken] for name in resources], dtype=np.float64)

    def _oldest_pods(self, nodes: Nodes) -> list[Pod | None]:
        """Return its oldest pod on each node, even a terminating one, or else another pod with its labels.

        The labels decide, because reading the owners in `Node.pods` takes a second for 150,000 pods.
        """
        by_node = zip(*(nodes.pods_with(labels, self.namespace) for labels in self.label_sets), strict=True)
        return [min(chain(*found), key=self._rank, default=None) for found in by_node]

    def _rank(self, pod: Pod) -> tuple[bool, float]:
        return not self._owns(pod), pod.scheduled_at_s

    def _owns(self, pod: Pod) -> bool:
        return any((each.kind, each.name) == ("DaemonSet", self.name) for each in pod.metadata.owner_references)


def read_daemon(plugin: Plugin, daemon_set: Object) -> Daemon | None:
    """Return None, and log the reason, if the DaemonSet is invalid. Otherwise one tenant could fail all pods."""
    meta = daemon_set.metadata
    try:
        template = daemon_set.spec.get("template") or {}
        shape = plugin.shape_of_template(template, is_daemon_set=True)
        label_sets = _label_sets(daemon_set.spec.get("selector") or {})
    except (ValueError, TypeError, KeyError, AttributeError) as error:  # files get no validation
        _LOG.warning("DaemonSet %s/%s gets no room: %s", meta.namespace, meta.name, error)
        return None
    class_name = template["spec"].get("priorityClassName") or ""
    return Daemon(meta.namespace, meta.name, meta.uid, meta.generation, class_name, shape, label_sets)


def _label_sets(selector: Mapping[str, Any]) -> tuple[dict[str, str], ...]:
    """Convert a label selector to alternative sets of labels, which match at least the pods that it matches.

    Only `matchLabels` and the shortest `In` expression count. If another pod matches too, its node keeps no room for
    the DaemonSet, which harms no other pod.
    """
    labels = {str(key): str(value) for key, value in (selector.get("matchLabels") or {}).items()}
    choices = [each for each in selector.get("matchExpressions") or () if each["operator"] == "In"]
    if not choices:
        return (labels,)
    shortest = min(choices, key=lambda each: len(each["values"]))
    return tuple({str(shortest["key"]): str(value)} | labels for value in shortest["values"]) or (labels,)
