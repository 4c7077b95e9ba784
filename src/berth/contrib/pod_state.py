"""PodState. Source of the formula: scheduler-plugins pkg/podstate.

Unlike the original, it also counts the pods that other schedulers have nominated.
"""

from berth.contrib.score_math import stretched
from berth.v1 import Nodes, Plugin, Pod, Scores


class PodState(Plugin):
    """Prefers nodes with many terminating pods and few nominated pods."""

    def score_nodes(self, _pod: Pod, nodes: Nodes) -> Scores:
        return stretched(nodes.cached(Nodes.count_terminating) - nodes.count_nominated())
