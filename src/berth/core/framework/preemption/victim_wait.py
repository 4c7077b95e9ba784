"""Writes and parses the sentence that tells a preemptor's owner how long its victims may take to terminate.

A tenant cannot read the pods of other teams, so the sentence in its own pod's message is the only source of that time.
The sentence names no pod, namespace or node. It follows kube-scheduler's text.
"""

import math
import re
from collections.abc import Sequence
from typing import Final

from berth.api.pod import Pod
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pod_deadlines import seconds_of
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.message_formatting import time_text
from berth.core.framework.preemption.eligibility import preemption_condition

_CLAUSE: Final = "it waits for {} pods to end, which may take until {}"
_PATTERN: Final = re.compile(_CLAUSE.format("(evicted|terminating)", r"([-\d]+T[:\d]+Z)")[1:])
_LAST_TIME_S: Final = 253_402_300_799  # the end of the year 9999; a grace period may reach beyond it


def victim_wait_clause(cluster: ClusterView, victims: Sequence[PodInfo], now_s: float) -> str:
    """Say when the last grace period of the *victims* ends, or return "" if all of them are gone.

    A victim that is not terminating yet is taken to be deleted at *now_s*. The clause says "terminating" instead of
    "evicted" if no scheduler has preempted the slowest victim.
    """

    def end_s(victim: Pod) -> float:
        from_now_s = int(now_s) + cluster.preemptions.victim_grace_s(victim)
        deleted_s = seconds_of(victim.metadata.deletion_timestamp, from_now_s)
        return min(deleted_s, from_now_s) if victim.uid in cluster.preemptions.capped else deleted_s

    placed = filter(None, (cluster.placed(victim.uid) for victim in victims))
    slowest = max((each.info.pod for each in placed), key=end_s, default=None)
    if slowest is None:
        return ""
    is_evicted = slowest.metadata.deletion_timestamp is None or preemption_condition(slowest) is not None
    return _CLAUSE.format("evicted" if is_evicted else "terminating", time_text(min(end_s(slowest), _LAST_TIME_S)))


def victim_wait_in(message: str) -> str:
    """Return the clause of `victim_wait_clause` that a pending pod's *message* contains, or ""."""
    found = _PATTERN.search(message)
    return _CLAUSE.format(*found.groups()) if found else ""


def victim_wait_end_s(message: str) -> float:
    """Return the time that the clause of `victim_wait_clause` in a *message* names, or infinity if it has none."""
    found = _PATTERN.search(message)
    return seconds_of(found[2] if found else None, math.inf)
