"""Keeps the room that a DaemonSet's pod has freed for its successor. Such a wait is called a *handover*.

A pod that has stayed on its node for as long as a wait shows that its DaemonSet works. So neither other DaemonSets nor
edits end its handover, or extend it. For example, a rollout raises an agent's request from 300m to 400m, and the new
pod does not fit on a full node. The node keeps the 300m for two minutes, so a rollback in that time finds them.

Pods that the kubelet rejects, and that the controller replaces again and again, do not stay that long. Each handover
thus follows an equal time in which the DaemonSet has really used the room.

A leader knows only the old pods that it has seen on their nodes. So after a failover, a node reserves nothing for a
successor that is already pending.
"""

import math
from collections.abc import Mapping
from types import MappingProxyType
from typing import NamedTuple

import numpy as np

from berth.contrib.daemon_set_room.observation import Floats, Observation, Rearrangement


class Handovers(NamedTuple):
    """The handovers of all nodes. Each matrix has the rows and columns of *seen*, and is never changed.

    Attributes:
        seen: the last observation.
        arrivals_s: when the pod came to the node, or infinity if there is none whose room could be handed over.
        requests: for each resource, the request of the last pod that was seen.
        ends_s: the end of the handover, or 0. It runs on if a successor arrives, because that pod may fail at once.
    """

    seen: Observation = Observation()
    arrivals_s: Floats = np.zeros((0, 0))
    requests: Mapping[str, Floats] = MappingProxyType({})
    ends_s: Floats = np.zeros((0, 0))

    def after_seeing(
        self, seen: Observation, requests: Mapping[str, Floats], now_s: float, keep_for_s: float, new_end_s: float
    ) -> Handovers:
        moved = Rearrangement(self.seen, seen)
        arrivals_s = moved.of_matrix(self.arrivals_s, math.inf)
        is_missing = seen.is_missing
        is_present = seen.is_present
        has_stayed = arrivals_s <= now_s - keep_for_s
        ends_s = np.where(is_missing & has_stayed, new_end_s, moved.of_matrix(self.ends_s, 0.0))
        if_present_s = np.where(seen.states < math.inf, seen.states, np.minimum(arrivals_s, now_s))
        # While a node is not ready, the DaemonSet does not select it. The handover must not run out in that time.
        if_absent_s = np.where(has_stayed & ~is_missing, arrivals_s, math.inf)
        known = {name: moved.of_matrix(amounts, 0.0) for name, amounts in self.requests.items()}
        return Handovers(
            seen,
            np.where(is_present, if_present_s, if_absent_s),
            {name: np.where(is_present, amounts, known.get(name, 0.0)) for name, amounts in requests.items()},
            np.where(ends_s > now_s, ends_s, 0.0),
        )
