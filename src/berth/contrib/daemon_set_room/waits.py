"""Decides when a node waits for a DaemonSet's pod, and for how long.

A DaemonSet's pod may never come, for example because a ResourceQuota rejects it. Other pods must not pay for that:

- A wait starts only where the controller is about to create a pod because of the node: the node is new, its labels or
  taints have changed, or the DaemonSet's pod has left it. So creating or editing a DaemonSet blocks no running node.
- A node waits only once for each generation of a DaemonSet. The wait runs on whether or not the pod would fit, so that
  a node which fills and empties again does not delay each new job.
- An *overdue* DaemonSet gets no room until one of its pods arrives. For example, a DaemonSet lacks its service account.
  The node that joins at 12:00 waits until 12:02, and the node that joins at 12:05 does not wait.

A DaemonSet is overdue once a node has waited in vain although the pod would fit, or once a node has lacked the pod for
as long as a wait while no node has one. Otherwise one full or old node would cost a healthy DaemonSet its room on all
new ones.

The successor of a pod that has stayed on its node gets a wait outside these limits; see `handovers`.
"""

import math
from collections.abc import Callable, Hashable, Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.contrib.daemon_set_room.handovers import Handovers
from berth.contrib.daemon_set_room.observation import MISSING, UNWANTED, Floats, Observation, Rearrangement

_UNUSED: Final = 0.0
_USED_UP: Final = -1.0
_UNSEEN: Final = -1.0  # no node has this version
# To a new leader, every node is unseen. Cluster Autoscaler gives a node this long to start, so an older one is not new.
_NEW_FOR_S: Final = 900

Fits = Callable[[int], NDArray[np.bool_]]
"""Takes the row of a DaemonSet, and returns for each node whether its pod fits there."""


class Waits(NamedTuple):
    """The waits of all nodes. Each matrix has the rows and columns of *seen*.

    The arrays are never changed, so a dry run can derive new waits and discard them.

    Attributes:
        seen: the last observation.
        seen_at_s: its time.
        ends_s: the end of the wait, `_UNUSED` before it starts, or `_USED_UP` if the pod was still missing at its end.
        due_s: the time at which the pod will have been missing for as long as a wait, or infinity if it is not missing.
        is_overdue: for each DaemonSet, 1 if it is overdue, or else 0.
        running: the rows that keep room on some node, each with the ends of those waits or handovers, and 0 for other
            nodes.
        next_end_s: the next time at which a wait or handover ends or a pod is due, or infinity.
    """

    seen: Observation = Observation()
    seen_at_s: float = 0.0
    ends_s: Floats = np.zeros((0, 0))
    due_s: Floats = np.zeros((0, 0))
    is_overdue: Floats = np.zeros(0)
    handovers: Handovers = Handovers()
    running: Mapping[int, Floats] = MappingProxyType({})
    next_end_s: float = math.inf

    def overdue_uids(self) -> list[Hashable]:
        return [self.seen.uids[row] for row in np.flatnonzero(self.is_overdue).tolist()]

    def after_seeing(
        self, seen: Observation, requests: Mapping[str, Floats], fits: Fits, now_s: float, keep_for_s: float
    ) -> Waits:
        """Return the waits after an observation. Nodes and DaemonSets that it does not include are forgotten.

        *requests* has those of the present pods, as a matrix for each resource.
        """
        # Berth caches the results of a filter within one second, so all times of that second must give the same end.
        new_end_s = math.floor(now_s) + math.ceil(keep_for_s)
        moved = Rearrangement(self.seen, seen)
        before = moved.of_matrix(self.seen.states, UNWANTED)
        is_missing = seen.is_missing
        due_s = np.where(is_missing, np.minimum(moved.of_matrix(self.due_s, math.inf), new_end_s), math.inf)
        is_overdue = moved.of_daemons(self.is_overdue, 0.0) > 0
        ends_s = self._ends_s(seen, moved, before, now_s, new_end_s)
        has_become_due = (self.seen_at_s < due_s) & (due_s <= now_s)
        for row in np.flatnonzero(has_become_due.any(axis=1)).tolist():
            has_waited = has_become_due[row] & (ends_s[row] != _UNUSED)
            is_overdue[row] |= (has_waited & fits(row)).any() or not (seen.states[row] >= 0).any()
        is_overdue &= ~(seen.is_present & (before < 0)).any(axis=1)
        handovers = self.handovers.after_seeing(seen, requests, now_s, keep_for_s, new_end_s)
        both_ends_s = np.where(is_missing, [np.where(is_overdue[:, np.newaxis], 0.0, ends_s), handovers.ends_s], 0.0)
        last_ends_s = both_ends_s.max(axis=0)
        running = {row: last_ends_s[row] for row in np.flatnonzero(last_ends_s.any(axis=1)).tolist()}
        next_end_s = min(float(each[each > now_s].min(initial=math.inf)) for each in (both_ends_s, due_s))
        return Waits(seen, now_s, ends_s, due_s, is_overdue.astype(np.float64), handovers, running, next_end_s)

    def _ends_s(self, seen: Observation, moved: Rearrangement, before: Floats, now_s: float, new_end_s: int) -> Floats:
        """Return the next `ends_s`. *before* has the states of the last observation, in the order of *seen*."""
        is_edited = moved.of_daemons(np.array(self.seen.generations, np.float64), 0.0) != seen.generations
        ends_s = moved.of_matrix(self.ends_s, _UNUSED)
        ends_s = np.where(~seen.is_present & (ends_s > 0) & (ends_s <= now_s), _USED_UP, ends_s)
        ends_s = np.where(is_edited[:, np.newaxis] & (before != MISSING), _UNUSED, ends_s)
        versions = moved.of_nodes(self.seen.node_versions, _UNSEEN)
        is_new = np.where(versions == _UNSEEN, seen.created_s > now_s - _NEW_FOR_S, versions != seen.node_versions)
        is_starting = seen.is_missing & (ends_s == _UNUSED) & (is_new | (before >= 0))
        return np.where(is_starting, new_end_s, ends_s)
