"""PreemptionToleration. Source of the rules: scheduler-plugins kep/205.

It evicts like DefaultPreemption, and has the same messages. If a pod's PriorityClass is gone, that pod is spared, while
the original gives up the whole node.

A class with an annotation that is not an integer protects no pod, and is logged. The end of a protection requeues no
pod, so the preemptor may wait about 5 minutes for its periodic retry.
"""

import logging
import math
import re
from functools import lru_cache
from typing import Final

from berth.v1 import Plugin, Pod, PreemptionArgs, Watch

_LOG = logging.getLogger(__name__)

_MINIMUM: Final = "preemption-toleration.scheduling.x-k8s.io/minimum-preemptable-priority"
_SECONDS: Final = "preemption-toleration.scheduling.x-k8s.io/toleration-seconds"


class PreemptionToleration(Plugin):
    """Preempts like DefaultPreemption, but spares pods as the annotations of their PriorityClass say."""

    looks_at = "node"
    args: PreemptionArgs
    classes = Watch("scheduling.k8s.io/v1", "priorityclasses")

    def protect(self, pod: Pod, priority_class_name: str) -> float | None:
        if not priority_class_name:
            return None
        priority_class = self.classes.get(priority_class_name)
        if priority_class is None:  # a class gets a new value by being replaced, which must not expose its pods
            return math.inf
        annotations = priority_class.metadata.annotations
        minimum = annotations.get(_MINIMUM, str(priority_class.whole.get("value", 0) + 1))
        policy = _policy(priority_class_name, minimum, annotations.get(_SECONDS, "0"))
        if policy is None:
            return None
        priority, seconds = policy
        if (pod.spec.priority or 0) >= priority:
            return None
        return math.inf if seconds < 0 else seconds


@lru_cache(maxsize=1024)  # also keeps the warning from repeating for each pod
def _policy(class_name: str, minimum: str, seconds: str) -> tuple[int, int] | None:
    for key, text, bits in ((_MINIMUM, minimum, 32), (_SECONDS, seconds, 64)):
        if not re.fullmatch(r"[+-]?[0-9]{1,19}", text) or not -(2 ** (bits - 1)) <= int(text) < 2 ** (bits - 1):
            _LOG.warning(
                "PriorityClass %s protects no pods: %s must be an int%d, not %.40r", class_name, key, bits, text
            )
            return None
    return int(minimum), int(seconds)
