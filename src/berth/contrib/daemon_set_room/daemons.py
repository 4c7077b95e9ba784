"""Reads what the plugin needs from a DaemonSet, and finds the nodes that lack its pod."""

import logging
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.contrib.daemon_set_room.observation import MISSING, UNWANTED, Floats
from berth.v1 import Nodes, Object, Plugin, Shape

_LOG = logging.getLogger(__name__)


class Daemon(NamedTuple):
    """One generation of a DaemonSet."""

    namespace: str
    name: str
    uid: str
    generation: int
    priority_class_name: str
    shape: Shape

    @property
    def requests(self) -> dict[str, int]:
        """What its pod takes from a node, including the node's limit of pods."""
        return {name: amount for name, amount in self.shape.requests.items() if amount > 0} | {"pods": 1}

    def has_pod(self, nodes: Nodes) -> NDArray[np.bool_]:
        return np.array([(self.namespace, self.name) in pods for pods in nodes.daemon_pods()], dtype=np.bool_)


def states_of(daemons: Sequence[Daemon], nodes: Nodes) -> Floats:
    """Return `Observation.states`. A terminating pod is still present."""
    rows = {(each.namespace, each.name): row for row, each in enumerate(daemons)}
    states = np.full((len(daemons), len(nodes)), MISSING)
    for column, pods in enumerate(nodes.daemon_pods()):
        for key in pods.keys() & rows.keys():
            states[rows[key], column] = max(pods[key].scheduled_at_s, 0.0)
    for row, daemon in enumerate(daemons):
        states[row, ~nodes.selected_by(daemon.shape)] = UNWANTED
    return states


def pod_requests(daemons: Sequence[Daemon], nodes: Nodes, resources: Sequence[str]) -> Floats:
    """Return what the DaemonSets' pods take, in shape (resources, DaemonSets, nodes). Their templates may differ."""
    rows = {(each.namespace, each.name): row for row, each in enumerate(daemons)}
    found = [
        (rows[key], column, pods[key].requests)
        for column, pods in enumerate(nodes.daemon_pods())
        for key in pods.keys() & rows.keys()
    ]
    cells = [row for row, _, _ in found], [column for _, column, _ in found]
    requests = np.zeros((len(resources), len(daemons), len(nodes)))
    for matrix, name in zip(requests, resources, strict=True):
        matrix[cells] = 1 if name == "pods" else [taken[name] for _, _, taken in found]
    return requests


def read_daemon(plugin: Plugin, daemon_set: Object) -> Daemon | None:
    """Return None, and log the reason, if the DaemonSet is invalid. Otherwise one tenant could fail all pods."""
    meta = daemon_set.metadata
    try:
        template = daemon_set.spec.get("template") or {}
        shape = plugin.shape_of_template(template, is_daemon_set=True)
    except (ValueError, TypeError, KeyError, AttributeError) as error:  # files get no validation
        _LOG.warning("DaemonSet %s/%s gets no room: %s", meta.namespace, meta.name, error)
        return None
    class_name = template["spec"].get("priorityClassName") or ""
    return Daemon(meta.namespace, meta.name, meta.uid, meta.generation, class_name, shape)
