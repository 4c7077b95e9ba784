"""The extension points for groups of pods, as protocols. This module is imported only if groups are in use.

Source: k8s staging/src/k8s.io/kube-scheduler/framework/interface.go.
"""

from collections.abc import Callable, Sequence
from typing import Protocol

import msgspec

from berth.cluster.columns import Rows
from berth.cluster.groups import Group
from berth.cluster.pods import PodInfo
from berth.framework.interface import Plugin, PostFilterResult, Scores
from berth.framework.status import Status


class PodGroupInfo(msgspec.Struct, frozen=True, kw_only=True):
    """A group in one cycle. The members of a composite group are those of all groups below it.

    Attributes:
        scheduled: the members that are assumed or bound, and not terminating.
        pending: the members to place; at least one.
    """

    model: Group
    scheduled: tuple[PodInfo, ...]
    pending: tuple[PodInfo, ...]


class Placement(msgspec.Struct, frozen=True, eq=False):
    """Nodes that may take a whole group, such as one rack. The rows ascend, and there is at least one."""

    name: str
    rows: Rows


class Assignments(msgspec.Struct, frozen=True, eq=False):
    """A placement in which the group fits. The pods name their nodes, but are not in the cluster."""

    placement: Placement
    pods: tuple[PodInfo, ...]


class PlacementGeneratePlugin(Plugin, Protocol):
    """Divides nodes into placements; at most one per profile."""

    def generate_placements(self, group: PodGroupInfo, parent: Placement) -> Sequence[Placement]:
        """Subsets of *parent*. Without any, the group is unschedulable."""


class PlacementScorePlugin(Plugin, Protocol):
    """Ranks the placements in which a group fits.

    A plugin sets ``can_estimate`` if it ignores the nodes of the pods, and if more pods never lower its score. It is
    then also asked before the placements are tried, with pods that have no node.
    """

    def score_placements(self, group: PodGroupInfo, candidates: Sequence[Assignments]) -> Scores:
        """int64, shape (len(candidates),), 0..100."""


class PlacementFeasiblePlugin(Plugin, Protocol):
    """Decides if enough members are placed. The configuration has no list for this point."""

    def placement_feasible(self, min_count: int, scheduled: int, remaining: int) -> Status:
        """Success, wait if the remaining members may still suffice, or unschedulable."""


class PodGroupPostFilterPlugin(Plugin, Protocol):
    """Tries to make room when a group does not fit."""

    def pod_group_post_filter(self, group: PodGroupInfo, decide: Callable[[], Status]) -> PostFilterResult:
        """The next plugin runs only if the status is unschedulable."""
