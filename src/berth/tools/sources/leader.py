"""Finds the leading scheduler replica through its Lease, and queries its HTTPS endpoints by port forwarding.

Many accounts may write Leases, so the pod that a Lease names is not trusted. It gets a caller token or sees a client
certificate, and can use neither anywhere else. The pod's namespace always comes from the user, never from the Lease.

``kubectl port-forward`` is not used, because it would open a port for all local users.
"""

import asyncio
import re
import time
from http import HTTPStatus
from typing import Final

import msgspec

from berth.kube.caller_tokens import LIFETIME_S, CallerAccount, audiences_of, own_user, request_token
from berth.kube.errors import ApiError, ForbiddenError, KubeError, NotFoundError, error_from_response
from berth.kube.leases import CONTACT_ANNOTATION, Contact, Lease
from berth.kube.session import ApiSession
from berth.kube.transport import HttpResponse

SYSTEM: Final = "kube-system"
DNS_NAME: Final = re.compile(r"[a-z0-9]([-.a-z0-9]*[a-z0-9])?")
_TIMEOUT_S: Final = 15.0  # includes port forwarding; beyond this, listing from the API server is faster
_DUMP_TIMEOUT_S: Final = 70.0  # a little longer than the minute after which the leader itself gives up
_TOKEN_REUSE_S: Final = LIFETIME_S / 2  # leaves time for the slowest request


class NoLeaderError(KubeError):
    """The leader cannot be found or queried. The message is a clause that callers embed in a sentence."""


class NotInstalledError(NoLeaderError):
    """No Lease is held by a matching Berth scheduler."""


class _LeaseList(msgspec.Struct):
    items: list[Lease] = []


class _KeptToken:
    """The last caller token. `berth ui` asks every second, and a new token costs four requests to the API server."""

    def __init__(self) -> None:
        self.token = ""
        self.renew_at_s = 0.0  # by the wall clock, which also runs while a laptop sleeps


class Leader(msgspec.Struct, frozen=True):
    """A client for the scheduler replica that holds the Lease. The replica's pod must be in *namespace*."""

    session: ApiSession
    namespace: str
    contact: Contact
    account: CallerAccount
    _kept: _KeptToken = msgspec.field(default_factory=_KeptToken)

    @property
    def name(self) -> str:
        return f"{self.namespace}/{_host_of(self.contact)}"

    async def get(self, path: str, timeout_s: float = _TIMEOUT_S) -> bytes:
        """Send a GET request to the leader, and return the body. *path* is percent-encoded, and may have a query.

        Raises:
            NoLeaderError: the leader cannot be reached, or rejects the request.
        """
        try:
            async with asyncio.timeout(timeout_s):
                response = await self._forward(path, await self._caller_token())
        except NoLeaderError:
            raise
        except TimeoutError:
            raise NoLeaderError(f"{self.name} did not answer within {timeout_s:g} s") from None
        except ForbiddenError:
            raise NoLeaderError(f"you may not get and create pods/portforward in {self.namespace}") from None
        except NotFoundError:
            raise NoLeaderError(f"there is no pod {self.name}; see --leader-namespace") from None
        except ApiError as error:
            raise NoLeaderError(f"port forwarding to {self.name} failed: {error}") from error
        except KubeError as error:
            hint = ", or does not accept your client certificate" if self._shows_certificate else ""
            raise NoLeaderError(f"{self.name} cannot be reached{hint}: {error}") from error
        if response.status == HTTPStatus.UNAUTHORIZED:
            raise NoLeaderError(f"{self.name} does not accept your credentials; its log has the reason")
        if response.status != HTTPStatus.OK:
            raise NoLeaderError(f"{self.name} says: {error_from_response(response.status, response.body).message}")
        return response.body

    async def read[T](self, path: str, document: type[T]) -> T:
        """GET *path* from the leader, and decode the JSON response as the type *document*. Raises `NoLeaderError`."""
        try:
            return msgspec.json.decode(await self.get(path), type=document)
        except msgspec.DecodeError as error:
            raise NoLeaderError(f"the answer of {self.name} is not compatible with this release: {error}") from error

    async def dump(self) -> bytes:
        return await self.get("/dump", _DUMP_TIMEOUT_S)

    @property
    def _shows_certificate(self) -> bool:
        """True if the user has a client certificate. With ``--as``, the certificate would name the wrong user."""
        credentials = self.session.credentials
        return bool(credentials.cert_pem) and not credentials.impersonation

    async def _caller_token(self) -> str:
        """Return a token that names the user to this leader alone, or nothing if a client certificate does that."""
        if self._shows_certificate:
            return ""
        if time.time() >= self._kept.renew_at_s:
            self._kept.token = await self._new_token()
            self._kept.renew_at_s = time.time() + _TOKEN_REUSE_S
        return self._kept.token

    async def _new_token(self) -> str:
        try:
            user = await own_user(self.session)
        except (KubeError, msgspec.DecodeError) as error:
            raise NoLeaderError(f"the API server does not tell who you are: {error}") from error
        try:
            return await request_token(self.session, self.account, audiences_of(self.contact.certificate_sha256, user))
        except ForbiddenError:
            raise NoLeaderError(f"you may not create tokens of the service account {self.account}") from None
        except NotFoundError:
            advice = "see docs/operate/leader-access.md"
            raise NoLeaderError(f"there is no service account {self.account}; {advice}") from None
        except (KubeError, msgspec.DecodeError) as error:
            raise NoLeaderError(f"the service account {self.account} gave no token: {error}") from error

    async def _forward(self, path: str, caller_token: str) -> HttpResponse:
        from berth.kube.port_forward import get_from_pod  # noqa: PLC0415 - aiohttp is slow to import

        pods = f"/api/v1/namespaces/{self.namespace}/pods"
        host = _host_of(self.contact)
        request = self.contact.port, self.contact.certificate_sha256, path, caller_token
        try:
            return await get_from_pod(self.session, f"{pods}/{host}", *request)
        except NotFoundError, ForbiddenError:  # a static pod has the host name of its node
            return await get_from_pod(self.session, f"{pods}/kube-scheduler-{host}", *request)


async def find_leader(session: ApiSession, namespace: str = SYSTEM, scheduler_name: str = "") -> Leader:
    """Return a client for the leader with the profile *scheduler_name*, or for the only leader if no name is given.

    Raises:
        NoLeaderError: the Leases cannot be listed, or not exactly one leader matches.
        TransportError: the API server did not respond.
    """
    if not DNS_NAME.fullmatch(namespace):
        raise NoLeaderError(f"--leader-namespace: {namespace!r} is not the name of a namespace")
    found = await _leaders(session, namespace, namespace)
    if not found and namespace != SYSTEM:  # where Berth replaces kube-scheduler, it uses kube-scheduler's Lease
        found = await _leaders(session, SYSTEM, namespace)
    found = [each for each in found if scheduler_name in ("", *each.contact.scheduler_names)]
    if not found:
        profile = f' with the profile "{scheduler_name}"' if scheduler_name else ""
        raise NotInstalledError(f"no Berth{profile} holds a Lease in {namespace} that names an HTTPS port")
    if len(found) > 1:
        names = ", ".join(sorted(name for each in found for name in each.contact.scheduler_names))
        raise NoLeaderError(f"{len(found)} schedulers lead in {namespace}; choose with --scheduler-name: {names}")
    return found[0]


async def _leaders(session: ApiSession, namespace: str, pod_namespace: str) -> list[Leader]:
    """Return the leaders that the Leases in *namespace* name."""
    try:
        body = await session.request("GET", f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases")
        leases = msgspec.json.decode(body, type=_LeaseList).items
    except ForbiddenError:
        raise NoLeaderError(f"you may not list leases in {namespace}") from None
    except (ApiError, msgspec.DecodeError) as error:
        raise NoLeaderError(f"the leases in {namespace} cannot be read: {error}") from error
    return [
        Leader(session, pod_namespace, contact, CallerAccount.of_lease(namespace, lease.metadata["name"]))
        for lease in leases
        if (contact := contact_of(lease))
    ]


def contact_of(lease: Lease) -> Contact | None:
    """Return the connection details that Berth's leader has published in an annotation of *lease*.

    Return None if the annotation is missing, invalid or left by a previous holder, or if the host name is unsafe in a
    URL path.
    """
    try:
        contact = msgspec.json.decode(lease.metadata.get("annotations", {}).get(CONTACT_ANNOTATION, ""), type=Contact)
    except msgspec.DecodeError:
        return None
    return contact if contact.holder == lease.spec.holder_identity and DNS_NAME.fullmatch(_host_of(contact)) else None


def _host_of(contact: Contact) -> str:
    return contact.holder.partition("_")[0].lower()
