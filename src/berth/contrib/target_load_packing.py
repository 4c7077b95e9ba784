"""TargetLoadPacking. Source of the formula: scheduler-plugins kep/61.

To a node's measured load, the plugin adds the expected load of the new pod, and of pods that are too new for the last
measurement. A container is expected to use its CPU limit. Without a limit, it is expected to use its request times
``defaultRequestsMultiplier``, and without a request, ``defaultRequests``. The score rises to 100 as that sum approaches
``targetUtilization`` percent of the node's CPU capacity.

Unlike the original, the plugin counts a pod as soon as its node is chosen. A target of 0 or less counts as the default.
"""

import math
from typing import Final

import msgspec
import numpy as np

from berth.contrib.load_plugin import LoadPlugin, capacities
from berth.contrib.load_sources import LoadArgs
from berth.contrib.score_math import Floats
from berth.v1 import Nodes, Pod, quantity

_DEFAULT_TARGET_PERCENT: Final = 40  # as in scheduler-plugins
_REPORTING_DELAY_S: Final = 60.0  # the load of a younger pod may be missing in a measurement


class TargetLoadPackingArgs(LoadArgs, frozen=True):
    """The arguments of TargetLoadPacking. The default requests apply to containers without request and limit."""

    target_utilization: int = _DEFAULT_TARGET_PERCENT
    default_requests: dict[str, str | float] = msgspec.field(default_factory=lambda: {"cpu": "1"})
    default_requests_multiplier: str = "1.5"

    def __post_init__(self) -> None:
        super().__post_init__()
        numbers = {
            "defaultRequests.cpu": (self.default_requests.get("cpu", 0), _milli),
            "defaultRequestsMultiplier": (self.default_requests_multiplier, float),
        }
        for field, (text, parse) in numbers.items():
            try:
                is_valid = 0 <= parse(text) < math.inf
            except ValueError:
                is_valid = False
            if not is_valid:
                raise ValueError(f'{field} must be a number of at least 0, not "{text}"')


class TargetLoadPacking(LoadPlugin):
    """Fills nodes up to a target of measured CPU load. Above the target, it prefers the least loaded node."""

    args: TargetLoadPackingArgs
    rated_resources = ("cpu",)

    def rate(self, pod: Pod, nodes: Nodes) -> Floats:
        target = self.args.target_utilization if self.args.target_utilization > 0 else _DEFAULT_TARGET_PERCENT
        used_milli, capacity_milli = nodes.cached(self._cpu, self.measurement)
        percent = 100 * (used_milli + self._expected_milli(pod)) / capacity_milli
        rising = (100 - target) * percent / target + target
        falling = target * (100 - percent) / max(100 - target, 1)
        scores: Floats = np.where(percent <= target, rising, falling)
        return scores.clip(0, 100)

    def _cpu(self, nodes: Nodes) -> Floats:
        """Return each node's used CPU and its capacity in milli-cores, in shape (2, nodes)."""
        (mean, _), _ = self.load(nodes)
        capacity_milli = nodes.cached(capacities)[0]
        since_s = self.measurement.end_s - _REPORTING_DELAY_S
        return np.array([mean * capacity_milli + nodes.sum_pods(self._expected_milli, since_s), capacity_milli])

    def _expected_milli(self, pod: Pod) -> int:
        spec = pod.spec
        total = _milli(spec.overhead.get("cpu", "0"))
        for container in spec.containers:
            resources = container.resources
            if limit := resources.limits.get("cpu"):
                total += _milli(limit)
            elif request := resources.requests.get("cpu"):
                total += int(_milli(request) * float(self.args.default_requests_multiplier) + 0.5)
            else:
                total += _milli(self.args.default_requests.get("cpu", 0))
        return total


def _milli(cpu: str | float) -> int:
    return quantity("cpu", str(cpu))
