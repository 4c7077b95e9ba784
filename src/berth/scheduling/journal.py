"""The core's calls during a recording. `berth.records` implements them."""

from typing import Protocol

from berth.cluster.cache import Cluster
from berth.cluster.pods import PodInfo
from berth.framework.group_interface import GroupPostFilterResult
from berth.framework.unfinished import Progress
from berth.scheduling.binding_cycle import Placement
from berth.scheduling.core_events import CoreEvent
from berth.scheduling.extenders.consultation import Consultation
from berth.scheduling.failures import Failure
from berth.scheduling.find_nodes import NodeFinder
from berth.scheduling.groups.decision import RootDecision
from berth.scheduling.groups.group_cycle import GroupCycle


class Journal(Protocol):
    """It must change no decision."""

    def event_begins(self, event: CoreEvent, now_s: float) -> None:
        """The core is about to handle *event*."""

    def catch_up(self) -> None:
        """Record the assumptions and nominations that have changed. No trial may be open."""

    def run_cycle(
        self,
        finder: NodeFinder,
        cluster: Cluster,
        pod: PodInfo,
        attempt: int,
        extenders: Consultation | None = None,
        *,
        progress: Progress | None = None,
    ) -> Placement | Failure:
        """Call `berth.scheduling.schedule_one.run_cycle`, and record its inputs and its outcome."""

    def decide_group(self, cycle: GroupCycle) -> tuple[RootDecision, GroupPostFilterResult | None]:
        """The same for `GroupCycle.decide`."""
