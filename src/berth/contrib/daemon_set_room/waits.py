"""Limits how long each node keeps room for each DaemonSet.

A DaemonSet's pod may never come, for example because a ResourceQuota rejects it. A node therefore waits only once for
each generation of a DaemonSet. The wait starts when the pod is first seen missing, and runs on whether or not the pod
would fit, so that a node which fills and empties again does not delay each new job.

A pod that has stayed on its node for as long as a wait shows that the DaemonSet works, so its successor gets a new
wait. Pods that the kubelet rejects, and that the controller replaces again and again, do not stay that long.

Edits and new DaemonSets must not block a node without end. So the first wait sets the node's *deadline*, and later
waits end then too. The node drops the deadline when the awaited pods have arrived. Otherwise it keeps no room during a
pause after the deadline. For example, with waits of two minutes, a broken DaemonSet that is edited every minute gets
room from 12:00 to 12:02, and again from 12:10.
"""

import math
from collections.abc import Hashable, Mapping, Sequence
from types import MappingProxyType
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.contrib.daemon_set_room.daemons import Presence

_UNUSED: Final = 0.0
_USED_UP: Final = -1.0
# Broken DaemonSets get at most a fifth of a node's time. A longer pause would leave more healthy rollouts without room.
_WAITS_PER_PAUSE: Final = 4


class Waits(NamedTuple):
    """The waits of all nodes. Each matrix has a row for each DaemonSet and a column for each node.

    The arrays are never changed, so a dry run can derive new waits and discard them.

    Attributes:
        daemon_keys: identify the rows, including the generation.
        node_ids: identify the columns.
        presence: the `Presence` that was seen last.
        ends_s: the end of the wait, `_UNUSED` before it starts, or `_USED_UP` if the pod was still missing at its end.
        arrivals_s: when the pod was first seen on the node, or infinity if it is not there.
        deadlines_s: for each node, the time at which its waits end and its pause begins, or 0.
        running: the rows that keep room on some node, each with the ends of those waits, and 0 for other nodes.
        next_end_s: the earliest end of a wait that keeps room, or infinity.
    """

    daemon_keys: tuple[Hashable, ...] = ()
    node_ids: NDArray[np.float64] = np.zeros(0)
    presence: NDArray[np.float64] = np.zeros((0, 0))
    ends_s: NDArray[np.float64] = np.zeros((0, 0))
    arrivals_s: NDArray[np.float64] = np.zeros((0, 0))
    deadlines_s: NDArray[np.float64] = np.zeros(0)
    running: Mapping[int, NDArray[np.float64]] = MappingProxyType({})
    next_end_s: float = math.inf

    def has_seen(
        self, daemon_keys: tuple[Hashable, ...], node_ids: NDArray[np.float64], presence: NDArray[np.float64]
    ) -> bool:
        is_same_cluster = daemon_keys == self.daemon_keys and np.array_equal(node_ids, self.node_ids)
        return is_same_cluster and np.array_equal(presence, self.presence)

    def after_seeing(
        self,
        daemon_keys: tuple[Hashable, ...],
        node_ids: NDArray[np.float64],
        presence: NDArray[np.float64],
        now_s: float,
        keep_for_s: float,
    ) -> Waits:
        """Return the waits after an observation. Nodes and DaemonSets that it does not include are forgotten."""
        ends_s, arrivals_s, deadlines_s = self._rearranged(daemon_keys, node_ids)
        is_missing = presence == Presence.MISSING.value
        is_present = presence == Presence.PRESENT.value
        has_arrived = is_present & (ends_s > 0) & (arrivals_s == math.inf)
        is_served = has_arrived.any(axis=0) & ~(is_missing & (ends_s > 0)).any(axis=0)
        has_pause_ended = deadlines_s + _WAITS_PER_PAUSE * keep_for_s <= now_s
        deadlines_s = np.where(is_served | has_pause_ended, 0.0, deadlines_s)
        is_over = (ends_s > 0) & (ends_s <= now_s)
        # Without pending pods, the plugin does not run. A pod that it never saw overdue counts as having come in time.
        arrivals_s = np.minimum(arrivals_s, np.where(is_present & is_over, ends_s - keep_for_s, math.inf))
        has_left_healthy = ~is_present & (arrivals_s <= now_s - keep_for_s)
        ends_s = np.where(has_left_healthy, _UNUSED, np.where(~is_present & is_over, _USED_UP, ends_s))
        is_starting = is_missing & (ends_s == _UNUSED)
        # Berth caches the results of a filter within one second, so all times of that second must give the same end.
        deadlines_s[is_starting.any(axis=0) & (deadlines_s == 0)] = math.floor(now_s) + math.ceil(keep_for_s)
        ends_s = np.where(is_starting, np.where(now_s < deadlines_s, deadlines_s, _USED_UP), ends_s)
        arrivals_s = np.where(is_present, np.minimum(arrivals_s, now_s), math.inf)
        is_running = is_missing & (ends_s > 0)
        running = {row: ends_s[row] * is_running[row] for row in np.flatnonzero(is_running.any(axis=1)).tolist()}
        next_end_s = float(ends_s[is_running].min(initial=math.inf))
        return Waits(daemon_keys, node_ids, presence, ends_s, arrivals_s, deadlines_s, running, next_end_s)

    def _rearranged(
        self, daemon_keys: tuple[Hashable, ...], node_ids: NDArray[np.float64]
    ) -> tuple[NDArray[np.float64], NDArray[np.float64], NDArray[np.float64]]:
        """Return `ends_s`, `arrivals_s` and `deadlines_s` with the rows and columns of other DaemonSets and nodes."""
        if daemon_keys == self.daemon_keys and np.array_equal(node_ids, self.node_ids):
            return self.ends_s, self.arrivals_s, self.deadlines_s
        rows = _positions(daemon_keys, self.daemon_keys)
        columns = _positions(node_ids.tolist(), self.node_ids.tolist())

        def rearrange(matrix: NDArray[np.float64], default: float) -> NDArray[np.float64]:
            padded = np.pad(matrix, (0, 1), constant_values=default)  # the position -1 selects the padding
            return padded[np.ix_(rows, columns)]

        deadlines_s = np.append(self.deadlines_s, 0.0)[columns]
        return rearrange(self.ends_s, _UNUSED), rearrange(self.arrivals_s, math.inf), deadlines_s


def _positions(wanted: Sequence[Any], known: Sequence[Any]) -> NDArray[np.intp]:
    """Return the position of each *wanted* item in *known*, or -1."""
    by_item = {item: position for position, item in enumerate(known)}
    return np.array([by_item.get(item, -1) for item in wanted], dtype=np.intp)
