"""This replica's part in the leader election, with its events, metrics and health check.

A leader hands no memory over to the next one. So a new leader may not know that a failure has stopped a gang, and then
does not let that gang preempt as an interrupted one.
"""

import logging
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from berth.api.meta import ObjectReference
from berth.core.config.types import KubeSchedulerConfiguration
from berth.kube.clock import Clock
from berth.kube.event_recorder import EventRecorder
from berth.kube.leases import Contact, ElectionConfig, LeaderElector, Slowed, new_identity
from berth.kube.session import Api
from berth.process.metrics.client_metrics import ClientMetrics

_LOG = logging.getLogger(__name__)


class Leadership:
    """Takes part in the leader election, and runs *work* while this replica leads.

    It awaits *before_leading* before it takes a free lease. If the election is off, the replica always leads.

    Attributes:
        contact: gets this replica's identity, and describes its port for the Lease.
        slowed: tells the Lease when the rate limit last slowed this replica.
    """

    def __init__(
        self,
        config: KubeSchedulerConfiguration,
        session: Api,
        recorder: EventRecorder,
        metrics: ClientMetrics,
        clock: Clock,
        work: Callable[[], Coroutine[Any, Any, None]],
        before_leading: Callable[[], Awaitable[None]],
    ) -> None:
        self._config = config
        self._recorder = recorder
        self._metrics = metrics
        self._work = work
        self._before_leading = before_leading
        self._identity = new_identity()
        self._has_led = False
        self.contact: Callable[[str], Contact | None] = lambda _: None
        self.slowed: Callable[[], Slowed | None] = lambda: None
        self._elector = self._new_elector(session, clock) if config.leader_election.leader_elect else None

    async def run(self) -> None:
        """Wait for the lease, then run the work. Raises `LeadershipLostError` if the lease is lost."""
        await (self._work() if self._elector is None else self._elector.run())

    def is_leader(self) -> bool:
        return self._elector is None or self._elector.is_leader

    def is_certain(self) -> bool:
        """True if the lease cannot have expired. A process that was frozen may still believe that it leads."""
        return self._elector is None or self._elector.may_still_lead

    def health_fault(self) -> str | None:
        return "failed election to renew leadership on lease" if self.is_leader() and not self.is_certain() else None

    def _new_elector(self, session: Api, clock: Clock) -> LeaderElector:
        election = self._config.leader_election
        elector = LeaderElector(
            session,
            ElectionConfig(
                namespace=election.resource_namespace,
                name=election.resource_name,
                lease_duration_s=election.lease_duration.seconds,
                renew_deadline_s=election.renew_deadline.seconds,
                retry_period_s=election.retry_period.seconds,
            ),
            self._identity,
            on_started_leading=self._started_leading,
            on_stopped_leading=self._stopped_leading,
            on_new_leader=lambda identity: _LOG.info("leader: %s", identity),
            before_leading=self._before_leading,
            contact=lambda: self.contact(self._identity),
            slowed=lambda: self.slowed(),  # noqa: PLW0108 - the attribute is set later
            clock=clock,
        )
        self._metrics.watch_election(lambda: elector.slow_renewals)
        return elector

    async def _started_leading(self) -> None:
        self._has_led = True
        self._metrics.leading(True)
        self.record("Normal", "LeaderElection", f"{self._identity} became leader")
        await self._work()

    def _stopped_leading(self) -> None:
        if self._has_led:
            self._metrics.leading(False)
            self.record("Normal", "LeaderElection", f"{self._identity} stopped leading")
            _LOG.info("not leading any more")

    def record(self, event_type: str, reason: str, message: str) -> None:
        """Post an event about the lease."""
        election = self._config.leader_election
        lease = ObjectReference(
            kind="Lease",
            namespace=election.resource_namespace,
            name=election.resource_name,
            api_version="coordination.k8s.io/v1",
        )
        component = self._config.profiles[0].scheduler_name
        self._recorder.core_event(lease, event_type, reason, message, component=component)
