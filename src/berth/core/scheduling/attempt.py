"""The state of one attempt to schedule a pod or gang, from leaving the scheduling queue to the decision."""

from collections.abc import Hashable, Sequence
from typing import NamedTuple

import msgspec

from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.config.types import Extender
from berth.core.framework.must_wait import MustWait, Progress
from berth.core.queueing.entries import QueueEntry
from berth.core.search.gangs.chunk_interleaving import RemainingMembers
from berth.core.search.nodes.extender_queries import ExtenderQueries
from berth.core.search.nodes.find_nodes import NodeFinder


class Unfit(NamedTuple):
    """The preemption cost of a scheduling cycle that failed to place its pod or gang.

    Attributes:
        victims: the pods that preemption would evict; empty if it chose none.
        violations: the number of PodDisruptionBudget violations that these evictions would cause.
    """

    victims: Sequence[PodInfo] = ()
    violations: int = 0


class Attempt(msgspec.Struct, eq=False):
    """One attempt to schedule a pod or gang, which may span several runs of the scheduling cycle.

    A cycle cannot block. If it must wait, for example for an extender, the attempt is suspended and the cycle runs
    again later. This object carries the state from one run to the next.

    Attributes:
        start_s: the stopwatch reading when the entry left the scheduling queue.
        run_start_s: the stopwatch reading at the start of the current run.
        was_suspended: True if the current run is not the first.
        has_time_slice: True if the current run is charged to the CPU time that its namespace gets for slow work.
        rest: for a large gang that is placed in chunks, the members that still need a node.
        bypassed_reservations: the reservations of other jobs that this attempt may ignore after a failed cycle.
        may_relocate: the ordinary cycles have found no victims, and the current ones may relocate pods.
        model: with quotas per GPU model, the model that the current cycle tries.
        failures: for each GPU model on which the pod or gang did not fit, the preemption that it would need there.
        line: what the attempt last waited for, such as a busy extender. It is a key of `WaitingAttempts.wait_lists`.
        consultation: the queries to extenders so far, and their responses.
        consulted_with: the node finder and the extenders for which these responses are valid.
    """

    entry: QueueEntry
    start_s: float
    run_start_s: float
    progress: Progress
    was_suspended: bool = False
    has_time_slice: bool = False
    rest: RemainingMembers | None = None
    bypassed_reservations: tuple[NodeReservation, ...] = ()
    may_relocate: bool = False
    model: str = ""
    failures: dict[str, Unfit] = {}
    line: Hashable = None
    consultation: ExtenderQueries | None = None
    consulted_with: tuple[NodeFinder, tuple[Extender, ...]] | None = None

    def use_model(self, model: str) -> None:
        if model != self.model:
            self.model = model
            self.consultation = None  # the extenders have not seen these nodes

    @property
    def has_chunks(self) -> bool:
        return self.rest is not None

    @property
    def namespace(self) -> str:
        return self.entry.pod.metadata.namespace


class NeedsTimeSlice(MustWait):
    """Raised to suspend a scheduling attempt that may be slow, such as that of a large gang.

    The attempt resumes when its namespace gets a time slice: a turn at the CPU time that the scheduler allows for slow
    work. Other pods are scheduled meanwhile.
    """
