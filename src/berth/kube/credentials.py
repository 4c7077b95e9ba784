"""Credentials for the API server: loading them, and renewing them in time.

`load_credentials` reads a kubeconfig or the files of a pod's service account. A `CredentialKeeper` holds the current
set. It renews the set before it expires, when one of its files changes, and after a 401. Then it notifies its
subscribers, the sessions. This module does no HTTP.

Source: k8s client-go tools/clientcmd/client_config.go, rest/config.go and transport/round_trippers.go.
"""

import asyncio
import base64
import logging
import os
import ssl
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from urllib.parse import quote

import msgspec

from berth.kube.auth_provider import provided_token
from berth.kube.clock import SYSTEM_CLOCK, Backoff, Clock
from berth.kube.credential_files import bearer, expiry_of, header_value, read_authorities, read_bearer, read_pem
from berth.kube.errors import CredentialsError, CredentialsPendingError
from berth.kube.exec_plugin import run_plugin
from berth.kube.file_stamps import FILE_CHECK_INTERVAL_S, has_content, stamp
from berth.kube.key_pairs import load_pair
from berth.kube.kubeconfig_reader import (
    PLUGIN_EXTENSION,
    ClusterEntry,
    CurrentContext,
    Overrides,
    UserEntry,
    read_kubeconfig,
)
from berth.kube.urls import basic_authorization, server_url, without_login

_LOG = logging.getLogger(__name__)

SERVICE_ACCOUNT_TOKEN = "/var/run/secrets/kubernetes.io/serviceaccount/token"  # noqa: S105 - a path, not a secret
SERVICE_ACCOUNT_CA = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"

_EXPIRY_MARGIN_S = 60.0  # renew this long before the end, or at 4/5 of a short life
_SHORT_LIFE_SHARE = 0.2  # so that credentials that live less than the margin are not renewed at once
_LACKING_INTERVAL_S = 2.0  # between attempts to load credentials that do not exist yet
_LEAST_INTERVAL_S = 5.0  # else constant 401s, or a plugin with a stale cache, would run the plugin in a loop
_HEADER_NAME = "!#$&'*+-.^_`|~"  # valid in a header's name, besides letters, digits and the percent sign


class Kubeconfig(msgspec.Struct, frozen=True):
    """Credentials from kubeconfig files and from kubectl's flags.

    Attributes:
        path: the first file; empty if the flags say all.
        more_paths: the other files of ``KUBECONFIG``.
        is_attended: a user waits for the command. An exec plugin may then talk to the user, and responses come in gzip.
    """

    path: str
    more_paths: tuple[str, ...] = ()
    overrides: Overrides = Overrides()
    is_attended: bool = False

    @property
    def paths(self) -> tuple[str, ...]:
        return (self.path, *self.more_paths) if self.path else ()

    def read(self) -> CurrentContext:
        return read_kubeconfig(self.paths, self.overrides)

    def __hash__(self) -> int:
        """Hash only the paths, because the overrides hold lists."""
        return hash(self.paths)

    def __str__(self) -> str:
        return f"kubeconfig {os.pathsep.join(self.paths)}" if self.path else "without a kubeconfig"


class InCluster(msgspec.Struct, frozen=True):
    """Credentials of the service account of the pod we run in."""

    token_file: str = SERVICE_ACCOUNT_TOKEN
    ca_file: str = SERVICE_ACCOUNT_CA

    def below(self, flags: Overrides) -> Overrides:
        """Return kubectl's *flags*, completed with the service account's server, CA and token."""
        cluster = ClusterEntry(server=_service_address(), certificate_authority=self.ca_file)
        user = flags.applied_to_user(UserEntry(token_file="" if flags.user.username else self.token_file))
        return msgspec.structs.replace(flags, cluster=flags.applied_to_cluster(cluster), user=user)

    def __str__(self) -> str:
        return f"in-cluster service account ({self.token_file})"


class Anonymous(msgspec.Struct, frozen=True):
    """No credentials, for a server that needs none, such as ``kubectl proxy``."""

    server: str

    def __str__(self) -> str:
        return f"no credentials for {without_login(self.server)}"


type CredentialSource = Kubeconfig | InCluster | Anonymous


def choose_source(kubeconfig: str = "", *, master: str = "") -> CredentialSource:
    """Choose the named file, else the pod's service account. Like kube-scheduler, this ignores `KUBECONFIG`.

    Args:
        kubeconfig: the flag or `clientConnection.kubeconfig`; empty when not given.
        master: the URL of ``--master``. Outside a pod, no other source is needed.

    Source: k8s client-go tools/clientcmd/client_config.go, BuildConfigFromFlags.
    """
    if kubeconfig:
        return Kubeconfig(kubeconfig)
    return Anonymous(master) if master and not os.environ.get("KUBERNETES_SERVICE_HOST") else InCluster()


class Credentials(msgspec.Struct, frozen=True, kw_only=True):
    """One set of credentials, and when it expires.

    Attributes:
        server: base URL, without a trailing slash.
        authorization: value of the Authorization header; empty if a client certificate is used.
        ca_pem: the CA of the server's certificate; empty for the system's CAs.
        cert_pem: our client certificate, with its key in `key_pem`; empty for none.
        verify: False to skip checking the server's certificate.
        tls_server_name: the name to expect in the server's certificate, if it differs from the URL's host.
        proxy: URL of an HTTP, HTTPS or SOCKS5 proxy; empty for that of the environment.
        accepts_gzip: ask for compressed responses. That saves time on a slow line, and costs CPU on both sides.
        impersonation: the ``Impersonate-*`` headers; a name may occur several times.
        token_file: the file with the bearer token. It is read again whenever it changes.
        expires_at: seconds since 1970; None if the credentials do not expire.
        watched_files: if one of these changes, all credentials are loaded again.
    """

    server: str
    authorization: str = ""
    ca_pem: str = ""
    cert_pem: str = ""
    key_pem: str = ""
    verify: bool = True
    tls_server_name: str = ""
    proxy: str = ""
    accepts_gzip: bool = False
    impersonation: tuple[tuple[str, str], ...] = ()
    token_file: str = ""
    expires_at: float | None = None
    watched_files: tuple[str, ...] = ()

    def __repr__(self) -> str:
        return f"Credentials(for {without_login(self.server)})"

    def same_connection(self, other: Credentials) -> bool:
        """True if only the Authorization header differs, so that open connections can stay."""
        mine, theirs = (
            msgspec.structs.replace(each, authorization="", token_file="", expires_at=None, watched_files=())
            for each in (self, other)
        )
        return mine == theirs

    def ssl_context(self) -> ssl.SSLContext:
        """A client context that trusts `ca_pem` and presents the client certificate.

        Raises:
            CredentialsError: a certificate or key cannot be used.
        """
        try:
            if self.verify:
                context = ssl.create_default_context(cadata=self.ca_pem or None)
                # CAs made by common tools lack extensions that newer Pythons require in strict mode.
                context.verify_flags &= ~ssl.VERIFY_X509_STRICT
                context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # the CA may be an intermediate one
            else:  # without the system's CAs, which take long to read
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                context.check_hostname = False
                context.verify_mode = ssl.CERT_NONE
            if self.cert_pem:
                load_pair(context, self.cert_pem.encode(), self.key_pem.encode())
        except (ssl.SSLError, ValueError, OSError) as error:
            raise CredentialsError(f"TLS material for {without_login(self.server)} cannot be used: {error}") from error
        return context


@contextmanager
def _naming(source: CredentialSource) -> Iterator[None]:
    """Prefix errors with *source*."""
    try:
        yield
    except CredentialsError as error:
        raise type(error)(f"{source}: {error}") from error


def server_of(source: CredentialSource) -> str:
    """The base URL of the API server. Needs no credentials yet.

    Raises:
        CredentialsError: *source* is unusable; waiting does not help.
    """
    if isinstance(source, Anonymous):
        return server_url(source.server)
    with _naming(source):
        return server_url(source.read().cluster.server) if isinstance(source, Kubeconfig) else _service_address()


async def load_credentials(source: CredentialSource) -> Credentials:
    """Load credentials from *source*. Runs its exec plugin, if it names one.

    Raises:
        CredentialsPendingError: a file or plugin of *source* gives nothing yet.
        CredentialsError: *source* itself is missing or invalid.
    """
    if isinstance(source, Anonymous):
        return Credentials(server=server_url(source.server))
    with _naming(source):
        return await _of_kubeconfig(source) if isinstance(source, Kubeconfig) else _of_service_account(source)


def _service_address() -> str:
    host, port = (os.environ.get(f"KUBERNETES_SERVICE_{part}", "") for part in ("HOST", "PORT"))
    if not host or not port:
        raise CredentialsError("not running in a pod, and no kubeconfig was given")
    return f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"


def _of_service_account(source: InCluster) -> Credentials:
    return Credentials(
        server=_service_address(),
        authorization=read_bearer(source.token_file),
        ca_pem=read_authorities(source.ca_file),
        token_file=source.token_file,
        watched_files=(source.ca_file,),
    )


async def _of_kubeconfig(source: Kubeconfig) -> Credentials:
    access = source.read()
    cluster = access.cluster
    user = access.user
    server = server_url(cluster.server)
    files = (
        (cluster.certificate_authority, cluster.certificate_authority_data),
        (user.client_certificate, user.client_certificate_data),
        (user.client_key, user.client_key_data),
    )
    found = Credentials(
        server=server,
        ca_pem=read_authorities(*files[0]),
        verify=not cluster.insecure_skip_tls_verify,
        tls_server_name=cluster.tls_server_name,
        proxy=cluster.proxy_url,
        accepts_gzip=source.is_attended and not cluster.disable_compression,
        impersonation=_impersonation(user),
        watched_files=(*source.paths, *(file for file, data in files if file and not data)),
    )
    if not server.startswith("https:"):
        if user != UserEntry():
            _LOG.warning("%s is not reached over TLS: the credentials (%s) are not sent", without_login(server), source)
        return found
    return await _with_identity(found, access, is_attended=source.is_attended)


async def _with_identity(found: Credentials, access: CurrentContext, *, is_attended: bool) -> Credentials:
    """Add the user's token, password or certificate to *found*. The exec plugin runs only if the file has none."""
    user = access.user
    cert_pem = read_pem(user.client_certificate, user.client_certificate_data)
    key_pem = read_pem(user.client_key, user.client_key_data) if cert_pem else ""
    authorization = ""
    expires_at = None
    if user.token_file and (not user.token or has_content(user.token_file)):
        authorization = read_bearer(user.token_file)
    elif user.token:
        authorization = bearer(user.token)
    elif user.username:
        authorization = basic_authorization(user.username, user.password)
    elif user.auth_provider is not None:
        token, expires_at = await provided_token(user.auth_provider, access.user_name, access.user_file)
        authorization = bearer(token)
    elif user.exec is not None and not cert_pem:
        status = await run_plugin(user.exec, _cluster_info(access.cluster, found), is_attended=is_attended)
        authorization = bearer(status.token) if status.token else ""
        cert_pem = status.client_certificate_data
        key_pem = status.client_key_data
        if status.expiration_timestamp is not None:
            expires_at = status.expiration_timestamp.timestamp()
        elif cert_pem:
            expires_at = expiry_of(cert_pem)
    return msgspec.structs.replace(
        found,
        authorization=authorization,
        cert_pem=cert_pem,
        key_pem=key_pem,
        token_file=user.token_file,
        expires_at=expires_at,
    )


def _cluster_info(cluster: ClusterEntry, found: Credentials) -> dict[str, object]:
    """The cluster for an exec plugin: the kubeconfig's entry, with the CA inlined as data."""
    config = next((each.extension for each in cluster.extensions if each.name == PLUGIN_EXTENSION), None)
    fields = {
        "tls-server-name": cluster.tls_server_name,
        "insecure-skip-tls-verify": cluster.insecure_skip_tls_verify,
        "certificate-authority-data": base64.b64encode(found.ca_pem.encode()).decode(),
        "proxy-url": cluster.proxy_url,
        "disable-compression": cluster.disable_compression,
        "config": config,
    }
    return {"server": found.server, **{key: value for key, value in fields.items() if value}}


def _impersonation(user: UserEntry) -> tuple[tuple[str, str], ...]:
    named = (("User", user.as_user), ("Uid", user.as_uid), *(("Group", group) for group in user.as_groups))
    extra = (
        (f"Extra-{quote(key, safe=_HEADER_NAME)}", value)
        for key, values in user.as_user_extra.items()
        for value in values
    )
    headers = ((f"Impersonate-{name}", value) for name, value in (*named, *extra) if value)
    return tuple((name, header_value(value, name)) for name, value in headers)


class CredentialKeeper:
    """Holds the current credentials and keeps them fresh.

    Attributes:
        current: the set to use now.
        generation: the number of renewals. After a 401, the caller passes the generation it had used.
        lacking: why there are no credentials yet; `current` then has only the server's address. Else empty.
    """

    def __init__(
        self,
        source: CredentialSource,
        current: Credentials,
        *,
        lacking: str = "",
        clock: Clock = SYSTEM_CLOCK,
        load: Callable[[CredentialSource], Awaitable[Credentials]] = load_credentials,
        check_interval_s: float = FILE_CHECK_INTERVAL_S,
    ) -> None:
        self.current = current
        self.generation = 1
        self.lacking = lacking
        self._source = source
        self._clock = clock
        self._load = load
        self._check_interval_s = check_interval_s
        self._subscribers: list[Callable[[Credentials], None]] = []
        self._renewing = asyncio.Lock()
        self._last_forced_s = -_LEAST_INTERVAL_S
        self._record_current()

    @classmethod
    async def open(cls, source: CredentialSource, *, clock: Clock = SYSTEM_CLOCK) -> CredentialKeeper:
        """Load *source* for the first time. If its credentials do not exist yet, `run` keeps trying.

        Raises:
            CredentialsError: *source* is unusable; waiting does not help.
        """
        try:
            return cls(source, await load_credentials(source), clock=clock)
        except CredentialsPendingError as error:
            return cls(source, Credentials(server=server_of(source)), lacking=str(error), clock=clock)

    def subscribe(self, changed: Callable[[Credentials], None]) -> None:
        """Call *changed* with every new set, from now on."""
        self._subscribers.append(changed)

    def unsubscribe(self, changed: Callable[[Credentials], None]) -> None:
        """Undo `subscribe`; doing so twice does no harm."""
        if changed in self._subscribers:
            self._subscribers.remove(changed)

    async def run(self) -> None:
        """Renew whenever it is due, until cancelled. A renewal that fails is logged and tried again."""
        await self._wait_for_first()
        backoff = Backoff(initial_s=1.0, cap_s=60.0, jitter=0.2, clock=self._clock)
        while True:
            await self._clock.sleep(self._next_check_s())
            try:
                await self._renew_if_due()
            except CredentialsError as error:
                _LOG.warning("credentials could not be renewed, the old ones stay in use: %s", error)
                await backoff.wait()
            else:
                backoff.reset()

    async def _wait_for_first(self) -> None:
        """Retry until there are credentials. Logs nothing, because each request fails with the reason."""
        while self.lacking:
            await self._clock.sleep(_LACKING_INTERVAL_S)
            async with self._renewing:
                try:
                    self._replace(await self._load(self._source))
                except CredentialsError as error:
                    self.lacking = str(error)

    async def renew(self, seen_generation: int) -> bool:
        """Renew at once, because a request with *seen_generation* got a 401. True if there are newer credentials."""
        async with self._renewing:
            if self.generation != seen_generation:
                return True
            now_s = self._clock.monotonic()
            if now_s - self._last_forced_s < _LEAST_INTERVAL_S:
                return False
            self._last_forced_s = now_s
            try:
                self._replace(await self._load(self._source))
            except CredentialsError as error:
                _LOG.warning("the API server refused our credentials, and there are no others: %s", error)
                return False
            return True

    def _record_current(self) -> None:
        """Record the file stamps and the renewal time of the current credentials."""
        current = self.current
        self._token_stamp = stamp(current.token_file) if current.token_file else None
        self._stamps = {path: stamp(path) for path in current.watched_files}
        self._renew_at: float | None = None
        if current.expires_at is not None:
            now = self._clock.wall_ns() / 1e9
            margin_s = min(_EXPIRY_MARGIN_S, (current.expires_at - now) * _SHORT_LIFE_SHARE)
            self._renew_at = max(current.expires_at - margin_s, now + _LEAST_INTERVAL_S)

    def _next_check_s(self) -> float:
        if self._renew_at is None:
            return self._check_interval_s
        return min(self._check_interval_s, max(self._renew_at - self._clock.wall_ns() / 1e9, 0.1))

    async def _renew_if_due(self) -> None:
        async with self._renewing:
            expiring = self._renew_at is not None and self._clock.wall_ns() / 1e9 >= self._renew_at
            if expiring or any(stamp(path) not in (None, seen) for path, seen in self._stamps.items()):
                self._replace(await self._load(self._source))
            elif self.current.token_file and stamp(self.current.token_file) not in (None, self._token_stamp):
                authorization = read_bearer(self.current.token_file)
                self._replace(msgspec.structs.replace(self.current, authorization=authorization))

    def _replace(self, new: Credentials) -> None:
        self.current = new
        self.lacking = ""
        self.generation += 1
        self._record_current()
        for changed in self._subscribers:
            changed(new)
