"""Assembles the HTTPS port: listener, certificates, client CAs, authentication, authorization and server.

The process opens it early, so that a port in use or a bad certificate ends the start.

Source: k8s cmd/kube-scheduler/app/options/options.go, ``ApplyTo``; apiserver pkg/server/options/.
"""

import asyncio
import contextlib
import socket
from collections.abc import Iterable, Mapping
from typing import Self

from berth.core.config.options import RunOptions
from berth.kube.caller_tokens import CallerAccount
from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.credentials import CredentialKeeper, CredentialSource, InCluster, choose_source
from berth.kube.errors import CredentialsError
from berth.kube.file_stamps import stamp
from berth.kube.leases import Contact
from berth.kube.rate_limit import TokenBucket
from berth.kube.session import ApiSession
from berth.process.metrics.auth_metrics import AuthMetrics
from berth.process.runtime.serving.access_reviews import REVIEW_BURST, REVIEW_QPS
from berth.process.runtime.serving.authentication import Authenticator
from berth.process.runtime.serving.authorization import Authorizer
from berth.process.runtime.serving.caller_review import CallerReview
from berth.process.runtime.serving.client_cas import TrustKeeper
from berth.process.runtime.serving.messages import PageHandler
from berth.process.runtime.serving.server import SecureServer, open_listener
from berth.process.runtime.serving.serving_certificates import TlsKeeper
from berth.process.runtime.start_errors import ServingError

_HEARTBEAT_EVERY_S = 60.0  # rare, because the watch of client CAs is not urgent, and a lost review starts a check


class Delegates:
    """The API sessions that send TokenReviews and SubjectAccessReviews, one for each set of credentials.

    The caller runs the given *keepers*.
    """

    def __init__(self, keepers: Mapping[CredentialSource, CredentialKeeper]) -> None:
        self._keepers = dict(keepers)
        self._own: list[CredentialKeeper] = []
        self._sessions: dict[CredentialSource, ApiSession] = {}

    async def session(self, kubeconfig: str) -> ApiSession | None:
        """The session for *kubeconfig*. If that is empty: the in-cluster session, or None outside a pod.

        Raises:
            ServingError: the credentials are unusable.
        """
        source = choose_source(kubeconfig)
        if isinstance(source, InCluster) and stamp(source.token_file) is None:
            return None
        try:
            if source not in self._keepers:
                self._keepers[source] = await CredentialKeeper.open(source)
                self._own.append(self._keepers[source])
            if source not in self._sessions:
                self._sessions[source] = ApiSession(self._keepers[source], heartbeat_every_s=_HEARTBEAT_EVERY_S)
        except CredentialsError as error:
            raise ServingError(str(error)) from error
        return self._sessions[source]

    async def run(self) -> None:
        """Refresh the credentials that only these sessions use, until cancelled."""
        async with asyncio.TaskGroup() as group:
            for keeper in self._own:
                group.create_task(keeper.run())

    async def close(self) -> None:
        for session in self._sessions.values():
            await session.close()


class Endpoints:
    """The scheduler's HTTPS port, with its certificates, authentication and pages. Create it with `open`."""

    def __init__(
        self,
        listener: socket.socket,
        delegates: Delegates,
        trust: TrustKeeper,
        tls: TlsKeeper,
        authenticator: Authenticator,
        authorizer: Authorizer,
    ) -> None:
        self._listener = listener
        self._delegates = delegates
        self._trust = trust
        self._tls = tls
        self._authenticator = authenticator
        self.authorizer = authorizer
        self._pages: dict[str, PageHandler] = {}
        self._server: SecureServer | None = None

    @classmethod
    async def open(
        cls,
        options: RunOptions,
        keepers: Mapping[CredentialSource, CredentialKeeper],
        *,
        caller_account: CallerAccount | None = None,
        metrics: AuthMetrics | None = None,
        clock: Clock = SYSTEM_CLOCK,
    ) -> Self | None:
        """Open the port and load the certificates. Returns None for ``--secure-port 0``.

        *keepers* are the credentials that the process already has, by source. Without a *caller_account*, the port
        rejects caller tokens.

        Raises:
            ServingError: the port, a file or a flag is unusable.
        """
        listener = open_listener(options)
        if listener is None:
            return None
        delegates = Delegates(keepers)
        async with contextlib.AsyncExitStack() as undo:
            undo.callback(listener.close)
            undo.push_async_callback(delegates.close)
            authn_session = await delegates.session(options.authentication_kubeconfig)
            authz_session = await delegates.session(options.authorization_kubeconfig)
            trust = TrustKeeper(options, authn_session, clock=clock)
            trust.open()
            tls = TlsKeeper(options, trust, clock=clock)
            tls.open()
            pace = TokenBucket(REVIEW_QPS, REVIEW_BURST, clock=clock)
            callers = None
            if authn_session is not None and caller_account is not None:
                callers = CallerReview(authn_session, caller_account, lambda: tls.certificate_sha256)
            authenticator = Authenticator(
                authn_session,
                pace,
                trust,
                token_ttl_s=options.authentication_token_webhook_cache_ttl.seconds,
                callers=callers,
                metrics=metrics,
                clock=clock,
            )
            authorizer = Authorizer(
                authz_session,
                pace,
                always_allow=options.authorization_always_allow_paths,
                allowed_ttl_s=options.authorization_webhook_cache_authorized_ttl.seconds,
                denied_ttl_s=options.authorization_webhook_cache_unauthorized_ttl.seconds,
                metrics=metrics,
                clock=clock,
            )
            undo.pop_all()
        return cls(listener, delegates, trust, tls, authenticator, authorizer)

    @property
    def address(self) -> tuple[str, int]:
        host, port = self._listener.getsockname()[:2]
        return host, port

    def contact(self, holder: str, scheduler_names: Iterable[str]) -> Contact:
        return Contact(holder, self.address[1], self._tls.certificate_sha256, tuple(scheduler_names))

    async def start(self, pages: Mapping[str, PageHandler]) -> None:
        """Start serving these pages."""
        self.show(pages)
        self._server = SecureServer(self._listener, self._tls, self._authenticator, self.authorizer, self._pages)
        await self._server.start()

    def show(self, pages: Mapping[str, PageHandler]) -> None:
        """Add or replace pages."""
        self._pages.update(pages)

    async def check(self) -> None:
        """Check that the client CAs can be read from the API server.

        Raises:
            ServingError: they cannot, and the flags do not tolerate that.
        """
        await self._trust.check()

    async def run(self) -> None:
        """Keep the certificates, client CAs and credentials up to date, until cancelled."""
        async with asyncio.TaskGroup() as group:
            for each in (self._trust.run(), self._tls.run(), self._delegates.run()):
                group.create_task(each)

    async def close(self) -> None:
        if self._server is None:
            self._listener.close()
        else:
            await self._server.close()
        await self._delegates.close()
