"""Limits how long each node keeps room for each DaemonSet.

A DaemonSet's pod may never come, for example because a ResourceQuota rejects it. A node therefore waits only once for
each generation of a DaemonSet. The wait starts when the pod is first seen missing, and runs on whether or not the pod
would fit, so that a node which fills and empties again does not delay each new job.

Edits and new DaemonSets must not block a node without end. So the first wait sets the node's *deadline*, and later
waits end then too. The node drops the deadline when the awaited pods have arrived. Otherwise it starts no wait during a
pause after the deadline. For example, with waits of two minutes, a broken DaemonSet that is edited every minute gets
room from 12:00 to 12:02, and again from 12:10.

The successor of a pod that has stayed on its node gets a wait outside these limits; see `handovers`.
"""

import math
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

import numpy as np

from berth.contrib.daemon_set_room.handovers import Handovers
from berth.contrib.daemon_set_room.observation import MISSING, Floats, Observation, Rearrangement

_UNUSED: Final = 0.0
_USED_UP: Final = -1.0
# Broken DaemonSets get at most a fifth of a node's time. A longer pause would leave more new DaemonSets without room.
_WAITS_PER_PAUSE: Final = 4


class Waits(NamedTuple):
    """The waits of all nodes. Each matrix has the rows and columns of *seen*.

    The arrays are never changed, so a dry run can derive new waits and discard them.

    Attributes:
        seen: the last observation.
        ends_s: the end of the wait, `_UNUSED` before it starts, or `_USED_UP` if the pod was still missing at its end.
        deadlines_s: for each node, the time at which its waits end and its pause begins, or 0.
        running: the rows that keep room on some node, each with the ends of those waits or handovers, and 0 for other
            nodes.
        next_end_s: the earliest end of a wait or handover that keeps room, or infinity.
    """

    seen: Observation = Observation()
    ends_s: Floats = np.zeros((0, 0))
    deadlines_s: Floats = np.zeros(0)
    handovers: Handovers = Handovers()
    running: Mapping[int, Floats] = MappingProxyType({})
    next_end_s: float = math.inf

    def after_seeing(self, seen: Observation, requests: Mapping[str, Floats], now_s: float, keep_for_s: float) -> Waits:
        """Return the waits after an observation. Nodes and DaemonSets that it does not include are forgotten.

        *requests* has those of the present pods, as a matrix for each resource.
        """
        # Berth caches the results of a filter within one second, so all times of that second must give the same end.
        new_end_s = math.floor(now_s) + math.ceil(keep_for_s)
        moved = Rearrangement(self.seen, seen, by_generation=True)
        ends_s = moved.of_matrix(self.ends_s, _UNUSED)
        deadlines_s = moved.of_nodes(self.deadlines_s, 0.0)
        is_missing = seen.is_missing
        is_present = seen.is_present
        has_arrived = is_present & (ends_s > 0) & (moved.of_matrix(self.seen.states, MISSING) < 0)
        is_served = has_arrived.any(axis=0) & ~(is_missing & (ends_s > 0)).any(axis=0)
        has_pause_ended = deadlines_s + _WAITS_PER_PAUSE * keep_for_s <= now_s
        deadlines_s = np.where(is_served | has_pause_ended, 0.0, deadlines_s)
        ends_s = np.where(~is_present & (ends_s > 0) & (ends_s <= now_s), _USED_UP, ends_s)
        is_starting = is_missing & (ends_s == _UNUSED)
        deadlines_s[is_starting.any(axis=0) & (deadlines_s == 0)] = new_end_s
        ends_s = np.where(is_starting, np.where(now_s < deadlines_s, deadlines_s, _USED_UP), ends_s)
        handovers = self.handovers.after_seeing(seen, requests, now_s, keep_for_s, new_end_s)
        both_ends_s = np.where(is_missing, [ends_s, handovers.ends_s], 0.0)
        last_ends_s = both_ends_s.max(axis=0)
        running = {row: last_ends_s[row] for row in np.flatnonzero(last_ends_s.any(axis=1)).tolist()}
        next_end_s = float(both_ends_s[both_ends_s > 0].min(initial=math.inf))
        return Waits(seen, ends_s, deadlines_s, handovers, running, next_end_s)
