"""Advises waiting if a rejection ends soon at a known time, as that of a plugin's `not_before` does.

For example, a plugin excludes the only free node for another 40 seconds. Relabelling a node or restarting pods would
also help, but would take longer and do harm. Such remedies are listed after the advice to wait.

`with_timed_wait` serves any rule that knows when it stops applying. The other functions find that time for plugins.
"""

import math
from typing import Final

from msgspec.structs import replace

from berth.core.cluster.reservations.message_formatting import time_text
from berth.core.framework.status import Code, Status
from berth.core.framework.user_plugin_messages import deferral_times_s
from berth.core.scheduling.dry_run_verdicts import Verdicts
from berth.tools.explain.nodes.filter_rejections import Obstacle

SOON_S: Final = 900.0  # changing a workload or adding a node takes minutes too, so it would gain little


def with_timed_wait(obstacle: Obstacle, until_s: float, now_s: float, *, then: str = "it is tried again") -> Obstacle:
    """Make "wait until TIME, when *then*" the first advice, if *until_s* is in the next `SOON_S` seconds.

    Otherwise return *obstacle* unchanged. If it already advises an earlier time, that advice stays.
    """
    if not now_s < until_s <= now_s + SOON_S or obstacle.wait_until_s <= until_s:
        return obstacle
    return replace(obstacle, advice=f"wait until {time_text(until_s)}, when {then}", wait_until_s=until_s)


def with_reported_deferral(obstacle: Obstacle, message: str, now_s: float) -> Obstacle:
    """Advise waiting for the next `not_before` in the scheduler's *message*, for callers that have no dry run."""
    coming_s = (time_s for time_s in deferral_times_s(message) if time_s > now_s)
    return with_timed_wait(obstacle, min(coming_s, default=math.inf), now_s)


def with_deferral(obstacle: Obstacle, verdicts: Verdicts, now_s: float) -> Obstacle:
    """Advise waiting if some node is rejected only by `not_before`. A node that is also full does not count."""
    last_rejections = []
    for _, codes in verdicts.kinds():
        statuses = [*verdicts.of_pod, *(verdicts.status(plugin, code) for plugin, code in codes)]
        if rejections := [status for status in statuses if status.code is not Code.SKIP]:
            last_rejections.append(max(rejections, key=_end_s))
    if not last_rejections:
        return obstacle
    first = min(last_rejections, key=_end_s)
    waiting = with_timed_wait(obstacle, _end_s(first), now_s)
    if waiting is obstacle or obstacle.because.subject == first.plugin:
        return waiting
    # The main cause is about other nodes, so it does not explain the advice.
    evidence = f"the plugin {first.plugin} rejects a suitable node only for a while: {first.message}"
    return replace(waiting, more=(*waiting.more, evidence))


def _end_s(status: Status) -> float:
    return max(deferral_times_s(status.message), default=math.inf)
