"""Leader election on a Lease. The leader stops its work before another replica can start.

`LeaderElector.run` acquires the lease, runs the work, and renews meanwhile. At the end it first cancels the work, then
releases the lease. Clocks of different hosts are never compared: a lease expires if we have not seen it change for its
whole duration.

Source: k8s client-go tools/leaderelection, leaderelection.go and resourcelock/leaselock.go.
"""

import asyncio
import logging
import math
import socket
import uuid
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec

from berth.kube.clock import SYSTEM_CLOCK, Clock, micro_time
from berth.kube.errors import ConflictError, KubeError, NotFoundError, TransportError
from berth.kube.session import Api

_LOG = logging.getLogger(__name__)

CONTACT_ANNOTATION = "berth.dev/leader"
SLOWED_ANNOTATION = "berth.dev/slowed-by-qps"

_JITTER_FACTOR = 1.2  # as in client-go
_RELEASED_DURATION_S = 1  # as in client-go; the API server rejects 0
_CHECK_S = 1.0  # longest time between a candidate's checks of the leader's lease
_CHECK_JITTER = 0.2  # so that candidates do not read at the same moment


class LeadershipLostError(KubeError):
    """The lease could not be renewed in time; the work has been cancelled."""


class ElectionConfig(msgspec.Struct, frozen=True, kw_only=True):
    """The lease and the times, as in ``leaderElection`` of the configuration, which validates them."""

    namespace: str = "kube-system"
    name: str = "kube-scheduler"
    lease_duration_s: float = 15.0
    renew_deadline_s: float = 10.0
    retry_period_s: float = 2.0

    @property
    def request_timeout_s(self) -> float:
        """Shorter than the renew deadline, so that a hanging request leaves time for another."""
        return max(1.0, self.renew_deadline_s / 2)


class LeaseSpec(msgspec.Struct, frozen=True, kw_only=True, rename="camel", omit_defaults=True):
    """The fields of a Lease that the election uses."""

    holder_identity: str | None = None
    lease_duration_seconds: int | None = None
    acquire_time: str | None = None
    renew_time: str | None = None
    lease_transitions: int | None = None


class Contact(msgspec.Struct, frozen=True, rename="camel"):
    """The leader's HTTPS port. The Lease has it as JSON in `CONTACT_ANNOTATION`.

    Attributes:
        holder: kube-scheduler keeps annotations when it takes the Lease over, so compare this with the Lease's holder.
    """

    holder: str
    port: int
    certificate_sha256: str
    scheduler_names: tuple[str, ...]


class Slowed(msgspec.Struct, frozen=True):
    """The last time at which the rate limit slowed the leader. The Lease has it as JSON in `SLOWED_ANNOTATION`.

    Attributes:
        at: in RFC 3339.
        qps: the limit at that time.
        holder: as in `Contact`. The elector fills it in.
    """

    at: str
    qps: float
    holder: str = ""


class Lease(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """A Lease; its metadata is kept as it came, so that labels and annotations survive our updates."""

    api_version: str = "coordination.k8s.io/v1"
    kind: str = "Lease"
    metadata: dict[str, Any]
    spec: LeaseSpec = LeaseSpec()


_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder(Lease).decode


def lease_path(namespace: str, name: str) -> str:
    return f"{_leases_path(namespace)}/{name}"


def _leases_path(namespace: str) -> str:
    return f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"


def new_identity() -> str:
    """This replica's name in the election: `<hostname>_<uuid>`, new for every process."""
    return f"{socket.gethostname()}_{uuid.uuid4()}"


class LeaderElector:
    """Takes part in one election.

    Attributes:
        identity: this replica's name in the lease.
        slow_renewals: how many renewals needed a read first.
    """

    def __init__(
        self,
        session: Api,
        config: ElectionConfig,
        identity: str,
        *,
        on_started_leading: Callable[[], Awaitable[None]],
        on_stopped_leading: Callable[[], None],
        on_new_leader: Callable[[str], None] | None = None,
        before_leading: Callable[[], Awaitable[None]] | None = None,
        contact: Callable[[], Contact | None] = lambda: None,
        slowed: Callable[[], Slowed | None] = lambda: None,
        clock: Clock = SYSTEM_CLOCK,
    ) -> None:
        """Make an elector; nothing happens until `run`.

        Args:
            session: the API server. See `ApiSession.judge_by_lease`.
            config: the lease and the times.
            identity: this replica's unique name.
            on_started_leading: the work. It is cancelled when leading ends.
            on_stopped_leading: called when the work has ended, before the lease is released, in every case.
            on_new_leader: called with the identity of each new leader, ours included.
            before_leading: awaited when the lease is free, before it is taken. Another replica may take it meanwhile.
            contact: its result is written with each renewal.
            slowed: likewise. None removes the annotation, which may be that of an earlier leader.
            clock: for waits, jitter, expiry and time stamps.

        Raises:
            ValueError: the identity is empty.
        """
        if not identity:
            raise ValueError("the identity of an elector must not be empty")
        self.identity = identity
        self.slow_renewals = 0
        self._session = session
        self._config = config
        self._on_started_leading = on_started_leading
        self._on_stopped_leading = on_stopped_leading
        self._on_new_leader = on_new_leader
        self._before_leading = before_leading
        self._contact = contact
        self._slowed = slowed
        self._clock = clock
        self._path = _leases_path(config.namespace)
        self._observed: Lease | None = None
        self._observed_at_s = 0.0  # when the observed record was first seen, by our clock
        self._valid_until_s = 0.0
        self._reported_leader = ""
        self._failed = False  # True if the last attempt ended with an error

    @property
    def leader(self) -> str:
        """The holder of the observed lease; empty if there is none."""
        return self._observed.spec.holder_identity or "" if self._observed is not None else ""

    @property
    def is_leader(self) -> bool:
        """True if this replica holds the observed lease."""
        return self.leader == self.identity

    @property
    def may_still_lead(self) -> bool:
        """True if no other replica can have taken the lease yet.

        Check this before each step that only a leader may take: the process may have been suspended beyond the lease.
        """
        return self.is_leader and self._clock.monotonic() < self._valid_until_s

    @property
    def _expires_at_s(self) -> float:
        """The expiry of the observed lease, by our clock."""
        spec = self._observed.spec if self._observed is not None else LeaseSpec()
        return self._observed_at_s + (spec.lease_duration_seconds or 0)

    async def run(self) -> None:
        """Wait for the lease, lead until the work ends, the lease is lost, or this task is cancelled.

        Raises:
            LeadershipLostError: the lease could not be renewed; the work was cancelled and has ended.
            Exception: whatever the work raised.
        """
        try:
            await self._acquire()
            await self._lead()
        finally:
            self._on_stopped_leading()
            if self.is_leader:
                await self._release()

    async def _acquire(self) -> None:
        while not await self._attempt():
            await self._clock.sleep(self._next_attempt_s())
        _LOG.info("became leader: %s", self.identity)

    def _next_attempt_s(self) -> float:
        """Return the time until the next check of another replica's lease: a second, or less if it expires sooner.

        A lease expires one lease duration after we saw its last renewal. Rare checks would therefore delay a takeover.
        """
        if self._failed or not self.leader:
            return self._config.retry_period_s * (1.0 + _JITTER_FACTOR * self._clock.chance())
        wait_s = min(self._config.retry_period_s, _CHECK_S) * (1.0 - _CHECK_JITTER * self._clock.chance())
        left_s = self._expires_at_s - self._clock.monotonic()
        return min(wait_s, left_s) if left_s > 0 else wait_s

    async def _lead(self) -> None:
        """Run the work and the renewals until one of them ends. The work has ended when this returns."""
        work = asyncio.ensure_future(self._on_started_leading())
        renewal = asyncio.create_task(self._renew())
        try:
            await asyncio.wait({work, renewal}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            await _end(work, renewal)
        if not renewal.cancelled():
            renewal.result()
        if not work.cancelled():
            work.result()

    async def _renew(self) -> None:
        """Renew until a whole round fails.

        Raises:
            LeadershipLostError: the renew deadline has passed.
        """
        while True:
            await self._clock.sleep(self._config.retry_period_s)
            try:
                async with asyncio.timeout(self._config.renew_deadline_s):
                    while not await self._attempt():
                        await self._clock.sleep(self._config.retry_period_s)
            except TimeoutError as error:
                raise LeadershipLostError(
                    f"lease {self._config.namespace}/{self._config.name} could not be renewed "
                    f"within {self._config.renew_deadline_s} s"
                ) from error

    # -- one attempt --------------------------------------------------------------------------------------------

    async def _attempt(self) -> bool:
        """Try once to acquire or renew. True if this replica leads now."""
        try:
            leads = await self._acquire_or_renew()
            self._failed = False
        except KubeError as error:
            # Candidates race for a free lease, and all but one get a conflict.
            level = logging.INFO if isinstance(error, ConflictError) and not self.is_leader else logging.WARNING
            _LOG.log(level, "lease %s/%s: %s", self._config.namespace, self._config.name, error)
            leads = False
            self._failed = True
        if self.leader and self.leader != self._reported_leader:
            self._reported_leader = self.leader
            if self._on_new_leader is not None:
                self._on_new_leader(self.leader)
        return leads

    async def _acquire_or_renew(self) -> bool:
        if self.is_leader and self.may_still_lead and await self._renew_unread():
            return True
        try:
            lease = await self._read()
        except NotFoundError:
            await self._get_ready()
            await self._create()
            return True
        if self._observed is None or lease.spec != self._observed.spec:
            self._observe(lease)
        elif lease.metadata != self._observed.metadata:
            self._observed = lease  # e.g. a changed label: a new version, but not a renewal
        spec = lease.spec
        is_anothers = spec.holder_identity and spec.holder_identity != self.identity
        if is_anothers and self._clock.monotonic() < self._expires_at_s:
            return False
        if spec.holder_identity == self.identity:
            self.slow_renewals += 1
            await self._write(lease, self._renewed(spec))
        else:
            await self._get_ready()  # if the lease changes meanwhile, the write ends with a conflict
            await self._write(lease, self._claim((spec.lease_transitions or 0) + 1))
        return True

    async def _get_ready(self) -> None:
        if self._before_leading is not None and not self.is_leader:
            await self._before_leading()

    async def _renew_unread(self) -> bool:
        """Renew the lease from our last written version, without reading it first. Return False if that fails."""
        lease = self._observed
        if lease is None:
            return False
        try:
            await self._write(lease, self._renewed(lease.spec))
        except KubeError as error:
            _LOG.info("lease %s/%s: renewing with a read: %s", self._config.namespace, self._config.name, error)
            return False
        return True

    def _claim(self, transitions: int) -> LeaseSpec:
        now = micro_time(self._clock.wall_ns())
        return LeaseSpec(
            holder_identity=self.identity,
            # Rounded up, because the others must wait at least as long as we trust the lease.
            lease_duration_seconds=math.ceil(self._config.lease_duration_s),
            acquire_time=now,
            renew_time=now,
            lease_transitions=transitions,
        )

    def _renewed(self, spec: LeaseSpec) -> LeaseSpec:
        claim = self._claim(spec.lease_transitions or 0)
        return msgspec.structs.replace(claim, acquire_time=spec.acquire_time or claim.acquire_time)

    # -- requests -----------------------------------------------------------------------------------------------

    async def _read(self) -> Lease:
        return _decoded(await self._request("GET", f"{self._path}/{self._config.name}"))

    async def _create(self) -> None:
        metadata = {"namespace": self._config.namespace, "name": self._config.name}
        await self._send("POST", self._path, Lease(metadata=metadata, spec=self._claim(0)))

    async def _write(self, lease: Lease, spec: LeaseSpec) -> None:
        new = Lease(metadata=lease.metadata, spec=spec)
        await self._send("PUT", f"{self._path}/{self._config.name}", new)

    async def _send(self, method: str, path: str, lease: Lease) -> None:
        """Write *lease*, and record the response. The lease's duration is counted from before the request."""
        before = lease.metadata.get("annotations", {})
        annotations = {key: value for key, value in before.items() if key != SLOWED_ANNOTATION}
        if contact := self._contact():
            annotations[CONTACT_ANNOTATION] = _encode(contact).decode()
        if slowed := self._slowed():
            annotations[SLOWED_ANNOTATION] = _encode(msgspec.structs.replace(slowed, holder=self.identity)).decode()
        if annotations != before:
            lease = Lease(metadata=lease.metadata | {"annotations": annotations}, spec=lease.spec)
        sent_at_s = self._clock.monotonic()
        answer = _decoded(await self._request(method, path, _encode(lease)))
        self._observe(answer)
        self._valid_until_s = sent_at_s + self._config.lease_duration_s

    async def _request(self, method: str, path: str, body: bytes | None = None) -> bytes:
        return await self._session.request(method, path, body, timeout_s=self._config.request_timeout_s)

    def _observe(self, lease: Lease) -> None:
        self._observed = lease
        self._observed_at_s = self._clock.monotonic()

    # -- release ------------------------------------------------------------------------------------------------

    async def _release(self) -> None:
        """Give the lease up, so that the next leader need not wait; only if it is still ours on the server."""
        try:
            async with asyncio.timeout(self._config.renew_deadline_s):
                lease = await self._read()
                if lease.spec.holder_identity != self.identity:
                    self._observe(lease)
                    return
                now = micro_time(self._clock.wall_ns())
                spec = LeaseSpec(
                    holder_identity="",
                    lease_duration_seconds=_RELEASED_DURATION_S,
                    acquire_time=now,
                    renew_time=now,
                    lease_transitions=lease.spec.lease_transitions or 0,
                )
                await self._write(lease, spec)
        except (KubeError, TimeoutError) as error:
            _LOG.warning("lease %s/%s was not released: %s", self._config.namespace, self._config.name, error)


def _decoded(body: bytes) -> Lease:
    try:
        return _decode(body)
    except msgspec.MsgspecError as error:
        raise TransportError(f"no Lease: {error}", may_be_applied=True) from error


async def _end(*tasks: asyncio.Future[None]) -> None:
    """Cancel *tasks* and wait until they have ended; being cancelled meanwhile does not cut the wait short."""
    for task in tasks:
        task.cancel()
    interruption: asyncio.CancelledError | None = None
    while not all(task.done() for task in tasks):
        try:
            await asyncio.wait(tasks)
        except asyncio.CancelledError as error:
            interruption = error
    if interruption is not None:
        raise interruption
