"""Warns while the leader's watch of nodes or pods keeps failing.

All pods wait meanwhile. Only if the permission is missing does the leader go on, as kube-scheduler does.
"""

import logging
from collections.abc import Callable
from typing import Final

from berth.core.cluster.stores.kinds import NODE, POD
from berth.kube.clock import Clock
from berth.process.runtime.informers import Informers
from berth.process.runtime.logs import RepeatedWarnings

_LOG = logging.getLogger(__name__)

_CHECK_EVERY_S: Final = 5.0  # short beside the time below
_TOLERATED_S: Final = 30.0  # a restart of the API server takes less, and each failed request is logged anyway
_EFFECTS_IF_REFUSED: Final = {
    "nodes": "pods may go to nodes that are cordoned or deleted",
    "pods": "new pods wait, and freed resources stay unused",
}


async def report_failing_watches(informers: Informers, is_leader: Callable[[], bool], clock: Clock) -> None:
    """Check the watches until cancelled."""
    warnings = RepeatedWarnings(_LOG, monotonic=clock.monotonic)
    while True:
        await clock.sleep(_CHECK_EVERY_S)
        for resource, seconds in informers.failing_for_s().items():
            what = f"the leader's watch of {resource}"
            if seconds >= _TOLERATED_S and is_leader():
                is_stale = any(kind.plural == resource for kind in informers.stale & {NODE, POD})
                effect = "all pods wait until it works" if is_stale else _EFFECTS_IF_REFUSED[resource]
                warnings.failed(what, f"it has failed for {seconds:.0f} s, so {effect}", for_s=seconds)
            elif not seconds:
                warnings.recovered(what)
