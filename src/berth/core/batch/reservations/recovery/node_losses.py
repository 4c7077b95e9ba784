"""Tells the loss of a node from a crash of the job, even if the node's status arrives after the pods have failed.

For example, a spot machine stops at 9:00:00. The other workers fail at 9:00:20, and the JobSet deletes all pods, so the
run seems to have crashed. Kubernetes marks the node as not ready only at 9:00:50. The crash is then withdrawn.
"""

import math
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.batch.reservations.recovery.crash_loops import CrashHistory

_NOTICED_WITHIN_S: Final = 120.0  # Kubernetes needs about 50 s to notice a silent node
# The watches of pods and nodes are not ordered. An autoscaler needs longer to remove a node that a crash has emptied.
_REORDERED_WITHIN_S: Final = 5.0


class _LostPod(NamedTuple):
    node_name: str
    end_s: float  # infinity while the pod is terminating

    def is_recent(self, now_s: float) -> bool:
        return now_s <= self.end_s + _REORDERED_WITHIN_S


class RecentLosses(msgspec.Struct):
    """The pods that a gang's latest run has lost, and the means to withdraw the crash with which that run ended.

    Attributes:
        crashed_s: the time of that crash.
        without_crash: the gang's history if the run had ended without a crash.
    """

    pods: dict[PodUid, _LostPod] = {}
    crashed_s: float = -math.inf
    without_crash: CrashHistory = CrashHistory()

    def add(self, pod: Pod, end_s: float = math.inf) -> None:
        self.pods[pod.uid] = _LostPod(pod.spec.node_name, end_s)

    def has_pod_on(self, node_name: str, now_s: float) -> bool:
        """Return True if a lost pod is still terminating on the node, or has ended there in the last seconds."""
        return any(pod.node_name == node_name and pod.is_recent(now_s) for pod in self.pods.values())

    def without_expired(self, now_s: float) -> RecentLosses:
        return replace(self, pods={uid: pod for uid, pod in self.pods.items() if pod.is_recent(now_s)})

    def may_withdraw_crash(self, now_s: float) -> bool:
        return now_s <= self.crashed_s + _NOTICED_WITHIN_S


def is_down(node: Node | None) -> bool:
    return node is None or any(each.type == "Ready" and each.status != "True" for each in node.status.conditions)
