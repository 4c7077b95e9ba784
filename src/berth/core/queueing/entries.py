"""`QueueEntry`: an item of the scheduling queue. It is a single pod or, as a `GroupEntry`, a pod group.

Only the queue modifies a queued entry. While the entry is in flight, the scheduling attempt may replace its members and
its rejecting plugins.

Source: k8s pkg/scheduler/framework/types.go, ``QueuedPodInfo``.
"""

import math
from collections.abc import Sequence
from hashlib import blake2b
from typing import ClassVar, Final

import msgspec

from berth.api.meta import PodKey, PodUid
from berth.api.pod import Pod
from berth.core.cluster.columns import RowSet
from berth.core.cluster.jobs.seniority import waits_since_s
from berth.core.cluster.pods import PodInfo
from berth.core.framework.events import Registration
from berth.core.queueing.shortage import Shortage

NO_BACKOFF: Final = -math.inf


class QueueEntry(msgspec.Struct, eq=False):
    """A pending pod or pod group, with its queueing state. Times are seconds since 1970.

    Attributes:
        key: unique in the queue; for a single pod, its own key.
        members: the pods. Only a `GroupEntry` has several. A queueing hint for one member requeues the entry.
        timestamp_s: when the entry was added or last failed. The QueueSort plugin receives this time.
        attempts: the number of scheduling attempts. A pop whose attempt is skipped does not count.
        backoff_expiration_s: the end of its backoff; `NO_BACKOFF` until that is computed.
        delayed_until_s: the earliest time of the next attempt. Unlike a backoff, this delay is never cut short.
        unschedulable_count: attempts that a plugin rejected.
        consecutive_errors_count: attempts in a row that ended with an error.
        initial_attempt_timestamp_s: when it first entered the active queue.
        unschedulable_plugins: the plugins that rejected its last attempt, or gate it.
        pending_plugins: the plugins that returned Pending. Their queueing hints requeue the entry without backoff.
        full_nodes: the only nodes where freed resources can help, according to the last attempt. None means all.
        shortage: the resources that the last attempt lacked. Freeing too few of them does not requeue the entry.
        gating_plugin: the plugin whose PreEnqueue rejects it; empty if none does.
        was_flushed_from_unschedulable: True if the periodic flush requeued it, and not an event.
        flushed_at_s: when a flush last found it still gated, or skipped its retry as futile.
        changes_seen: the value of `Sweep.changes` at its last attempt, or at its last check by the sweep.
        swept_until_s: the state of the rate limit for the attempts that the sweep causes.
        template_key: equal for pods with equal templates, nodes, nominated nodes, `unschedulable_plugins` and
            `pending_plugins`, so that they can share the answer of a hint. Empty until `compute_hint_keys`.
        spec_key: the same, with the pod's spec in place of its template.
        gate_message: the gating plugin's message, if that is a user plugin.
        job_since_s: the queue position that the entry inherits from its job; see `job_queued_at_s`. Late members such
            as executors inherit the age of their driver, and an interrupted gang has `Interruption.first_start_s`.
        checked_spread_wait: the value of `berth.dev/relax-spread-after` at the last attempt, to warn of it only once.
    """

    is_group: ClassVar[bool] = False

    key: PodKey
    members: tuple[PodInfo, ...]
    timestamp_s: float
    attempts: int = 0
    backoff_expiration_s: float = NO_BACKOFF
    delayed_until_s: float = 0.0
    unschedulable_count: int = 0
    consecutive_errors_count: int = 0
    initial_attempt_timestamp_s: float | None = None
    unschedulable_plugins: set[str] = msgspec.field(default_factory=set)
    pending_plugins: set[str] = msgspec.field(default_factory=set)
    full_nodes: RowSet | None = None
    shortage: Shortage | None = None
    gating_plugin: str = ""
    was_flushed_from_unschedulable: bool = False
    flushed_at_s: float | None = None
    changes_seen: int = 0
    swept_until_s: float = -math.inf
    template_key: bytes = b""
    spec_key: bytes = b""
    gate_message: str = ""
    job_since_s: float = math.inf
    checked_spread_wait: str | None = None

    @property
    def info(self) -> PodInfo:
        """The first member. It gives the entry its priority, profile and uid."""
        return self.members[0]

    @property
    def sort_info(self) -> PodInfo:
        """The pod that is passed to the QueueSort plugin for this entry."""
        return self.info

    @property
    def since_s(self) -> float:
        """The time since which this pod counts as waiting, which decides whether it is older than another job.

        It is the earliest of three times: when the pod first entered the active queue, the time that it inherits from
        its job, and one second after its creation. The extra second lets the time of queueing break ties, because
        creation timestamps have a resolution of one second.
        """
        queued_s = self.initial_attempt_timestamp_s or self.timestamp_s
        return min(queued_s, self.job_since_s, waits_since_s((self.info,), queued_s) + 1)

    @property
    def pod(self) -> Pod:
        return self.members[0].pod

    @property
    def uid(self) -> PodUid:
        return self.members[0].uid

    @property
    def profile(self) -> str:
        return self.members[0].pod.spec.scheduler_name

    @property
    def is_resize(self) -> bool:
        """True if the pod is bound already, and is queued only because the kubelet has deferred its in-place resize."""
        return bool(self.members[0].pod.spec.node_name)

    @property
    def gated(self) -> bool:
        return bool(self.gating_plugin)

    @property
    def rejecting_plugins(self) -> set[str]:
        """The plugins that rejected the last attempt, or answered Pending. The set is empty after an error."""
        return self.unschedulable_plugins | self.pending_plugins

    @property
    def backoff_count(self) -> int:
        """The number of failures from which the length of the backoff is computed."""
        return self.consecutive_errors_count or self.unschedulable_count

    def fails_without_reservations(self) -> bool:
        """Return True if the job would not fit even without reservations, so its message should not blame one."""
        return self.shortage is not None and self.shortage.persists_without_reservations()

    def note_failure(self, now_s: float, *, is_error: bool) -> None:
        if is_error:
            self.consecutive_errors_count += 1
        else:
            self.unschedulable_count += 1
            self.consecutive_errors_count = 0
        self.timestamp_s = now_s
        self.backoff_expiration_s = NO_BACKOFF
        self.was_flushed_from_unschedulable = False

    def clear_rejection(self) -> None:
        self.unschedulable_plugins = set()
        self.pending_plugins = set()
        self.full_nodes = None

    def update(self, new: PodInfo) -> None:
        """Store a new version of one of the entry's pods.

        If its spec differs from the first pod's, the record of which resources the last attempt lacked is discarded.
        """
        if (self.full_nodes is not None or self.shortage) and new.pod.spec != self.pod.spec:
            self.full_nodes = None
            self.shortage = None
        self.members = tuple(new if member.key == new.key else member for member in self.members)
        self.clear_hint_keys()

    def distinct_for(self, registration: Registration) -> Sequence[PodInfo]:
        """Return the pods on which to run the queueing hint of *registration*.

        A group returns only one of its identical members if the hint gives the same result for all of them.
        """
        del registration
        return self.members

    def compute_hint_keys(self) -> None:
        if not self.template_key:
            pod = self.info.pod
            nodes = pod.spec.node_name, pod.status.nominated_node_name  # the templates lack them, but hints read them
            names = (*nodes, *sorted(self.unschedulable_plugins), "", *sorted(self.pending_plugins))
            plugins = "\0".join(names).encode()
            self.template_key = _digest(plugins, self.info.template)
            self.spec_key = _digest(plugins, b"", self.info.spec_template)

    def clear_hint_keys(self) -> None:
        self.template_key = b""
        self.spec_key = b""

    def exchange_positions(self, other: QueueEntry) -> None:
        """Swap queue positions with *other*, by exchanging timestamps, backoff expiry and failure counts."""
        self.timestamp_s, other.timestamp_s = other.timestamp_s, self.timestamp_s
        self.backoff_expiration_s, other.backoff_expiration_s = other.backoff_expiration_s, self.backoff_expiration_s
        self.unschedulable_count, other.unschedulable_count = other.unschedulable_count, self.unschedulable_count
        errors_count = self.consecutive_errors_count
        self.consecutive_errors_count = other.consecutive_errors_count
        other.consecutive_errors_count = errors_count


def _digest(*parts: bytes) -> bytes:
    return blake2b(b"\0".join(parts), digest_size=16).digest()  # short, because one event compares thousands
