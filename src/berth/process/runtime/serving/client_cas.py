"""The CAs for client certificates.

They come from the files in the flags, else from the ConfigMap ``kube-system/extension-apiserver-authentication``.
Changes of both are followed.

Source: k8s apiserver pkg/server/options/authentication.go; pkg/authentication/request/headerrequest/.
"""

import asyncio
import logging
import ssl
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec

from berth.api.meta import ApiStruct, ObjectMeta
from berth.core.config.options import RunOptions
from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.errors import KubeError
from berth.kube.file_stamps import FILE_CHECK_INTERVAL_S, stamp
from berth.kube.reflector import ListWatch, Reflector
from berth.kube.session import Api
from berth.process.runtime.logs import RepeatedWarnings
from berth.process.runtime.start_errors import ServingError

_LOG = logging.getLogger(__name__)

_NAMESPACE: Final = "kube-system"
_NAME: Final = "extension-apiserver-authentication"
_COLLECTION: Final = f"/api/v1/namespaces/{_NAMESPACE}/configmaps"
_REMIND_S: Final = 3600.0  # rare, because some clusters deny access to the ConfigMap on purpose
_BEGIN: Final = "-----BEGIN CERTIFICATE-----"
_END: Final = "-----END CERTIFICATE-----"


class TrustError(ServingError):
    """CAs cannot be read. The text names the source and the reason."""


class FrontProxy(msgspec.Struct, frozen=True):
    """The front proxies that may authenticate users, and the headers in which they name them.

    Attributes:
        certificates: its authorities, in DER.
        allowed_names: common names that it may have; empty for any.
        username_headers: the first that is there names the user.
        group_headers: all values of all of them are groups.
        uid_headers: the first that is there holds the uid.
        extra_prefixes: a header that begins like this holds an extra attribute, named by the rest.
    """

    certificates: frozenset[bytes] = frozenset()
    allowed_names: frozenset[str] = frozenset()
    username_headers: tuple[str, ...] = ()
    group_headers: tuple[str, ...] = ()
    uid_headers: tuple[str, ...] = ()
    extra_prefixes: tuple[str, ...] = ()


class Trust(msgspec.Struct, frozen=True):
    """The authorities for client certificates, in DER, and the front proxy, if there is one."""

    client_authorities: frozenset[bytes] = frozenset()
    front_proxy: FrontProxy | None = None

    def certificates(self) -> frozenset[bytes]:
        """The certificates of all trusted CAs, for clients and for the front proxy."""
        return self.client_authorities | (self.front_proxy.certificates if self.front_proxy else frozenset())


class ConfigMap(ApiStruct, frozen=True):
    """A ConfigMap, with only the fields that are read here."""

    metadata: ObjectMeta = ObjectMeta()
    data: dict[str, str] = msgspec.field(default_factory=dict)


def certificates_in(pem: str, place: str) -> frozenset[bytes]:
    """The certificates of a PEM text in DER.

    Raises:
        TrustError: there is none, or one is malformed; names *place*.
    """
    found: set[bytes] = set()
    for block in pem.split(_BEGIN)[1:]:
        body, end, _ = block.partition(_END)
        try:
            found.add(ssl.PEM_cert_to_DER_cert(f"{_BEGIN}{body}{end}\n"))
        except ValueError as error:
            raise TrustError(f"{place}: a certificate is malformed: {error}") from error
    if not found:
        raise TrustError(f"{place}: no certificate found")
    return frozenset(found)


class TrustKeeper:
    """Holds the current `Trust` and keeps it up to date. If *api* is None, the ConfigMap is not read."""

    def __init__(self, options: RunOptions, api: Api | None, *, clock: Clock = SYSTEM_CLOCK) -> None:
        self._options = options
        self._clock = clock
        self._api = None if options.authentication_skip_lookup else api
        self._subscribers: list[Callable[[Trust], None]] = []
        self._stamps: dict[str, object] = {}
        self._from_cluster = Trust()
        self._current = Trust()

    @property
    def current(self) -> Trust:
        return self._current

    def subscribe(self, changed: Callable[[Trust], None]) -> None:
        """Call *changed* with each new `Trust`."""
        self._subscribers.append(changed)

    def open(self) -> None:
        """Read the CA files for the first time. `run` reads the ConfigMap.

        Raises:
            TrustError: a file is missing or invalid.
        """
        if self._needs_cluster and self._api is None and not self._options.authentication_skip_lookup:
            _LOG.warning(
                "no --authentication-kubeconfig, so configmap %s/%s is not read: clients cannot authenticate by "
                "certificate, unless flags name the client CAs",
                _NAMESPACE,
                _NAME,
            )
        self._update()

    async def check(self) -> None:
        """Check that the ConfigMap can be read, unless the flags tolerate a failure.

        Raises:
            TrustError: the ConfigMap cannot be read.
        """
        if self._api is None or not self._needs_cluster or self._options.authentication_tolerate_lookup_failure:
            return
        try:
            trust_of(msgspec.json.decode(await self._api.request("GET", f"{_COLLECTION}/{_NAME}"), type=ConfigMap))
        except (KubeError, msgspec.MsgspecError, TrustError) as error:
            raise TrustError(f"configmap {_NAMESPACE}/{_NAME}: {error}") from error

    async def run(self) -> None:
        """Watch the CA files and the ConfigMap for changes, until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._watch_files())
            if self._needs_cluster and self._api is not None:
                resource = ListWatch(path=_COLLECTION, kind=ConfigMap, field_selector=f"metadata.name={_NAME}")
                warnings = RepeatedWarnings(_LOG, monotonic=self._clock.monotonic, interval_s=_REMIND_S)
                reflector = Reflector(
                    self._api,
                    resource,
                    self,
                    clock=self._clock,
                    on_problem=lambda what, error: warnings.failed(
                        f"CAs for client certificates: {what}", f"{error}{self._consequence()}"
                    ),
                    on_recovery=lambda what: warnings.recovered(f"CAs for client certificates: {what}"),
                )
                group.create_task(reflector.run())

    def _consequence(self) -> str:
        """The end of the warning about a ConfigMap that cannot be read. It says what follows for clients."""
        if self._current.client_authorities:
            return ""
        return "; until it is read, clients cannot authenticate by certificate"

    @property
    def _needs_cluster(self) -> bool:
        """True if a CA is not given by flags and has to come from the ConfigMap."""
        return not (self._options.client_ca_file and self._options.requestheader_client_ca_file)

    # -- the ConfigMap --------------------------------------------------------------------------------------------

    def updated(self, obj: ConfigMap) -> None:
        """Use the CAs in the ConfigMap."""
        try:
            self._from_cluster = trust_of(obj)
            self._update()
        except TrustError as error:
            _LOG.warning("configmap %s/%s: %s; what it said before stands", _NAMESPACE, _NAME, error)

    def deleted(self, obj: ConfigMap) -> None:
        """Keep the last CAs: clients must still get in while the ConfigMap is being replaced."""

    # -- files ----------------------------------------------------------------------------------------------------

    async def _watch_files(self) -> None:
        while True:
            await self._clock.sleep(FILE_CHECK_INTERVAL_S)
            if any(stamp(path) != known for path, known in self._stamps.items()):
                try:
                    self._update()
                except TrustError as error:
                    _LOG.warning("%s; what it held before stands", error)

    def _read(self, path: str) -> frozenset[bytes]:
        self._stamps[path] = stamp(path)
        try:
            return certificates_in(Path(path).read_text(encoding="ascii", errors="replace"), path)
        except OSError as error:
            raise TrustError(f"{path}: {error.strerror}") from error

    def _update(self) -> None:
        """Combine the CAs from the flags and from the ConfigMap into the current `Trust`. Flags take precedence."""
        options = self._options
        trust = self._from_cluster
        if options.client_ca_file:
            trust = msgspec.structs.replace(trust, client_authorities=self._read(options.client_ca_file))
        if options.requestheader_client_ca_file:
            proxy = FrontProxy(
                self._read(options.requestheader_client_ca_file),
                frozenset(options.requestheader_allowed_names),
                options.requestheader_username_headers,
                options.requestheader_group_headers,
                options.requestheader_uid_headers,
                options.requestheader_extra_headers_prefix,
            )
            trust = msgspec.structs.replace(trust, front_proxy=proxy)
        if trust != self._current:
            self._current = trust
            for changed in self._subscribers:
                changed(trust)


def trust_of(config_map: ConfigMap) -> Trust:
    """Read the CAs from the cluster's ConfigMap. If a key is missing, no certificate is trusted for its purpose.

    Raises:
        TrustError: a value is invalid; names the key.
    """
    data = config_map.data
    clients = data.get("client-ca-file", "")
    proxies = data.get("requestheader-client-ca-file", "")
    proxy = None
    if proxies:
        proxy = FrontProxy(
            certificates_in(proxies, "requestheader-client-ca-file"),
            frozenset(_names(data, "requestheader-allowed-names")),
            _names(data, "requestheader-username-headers"),
            _names(data, "requestheader-group-headers"),
            _names(data, "requestheader-uid-headers"),
            _names(data, "requestheader-extra-headers-prefix"),
        )
    return Trust(certificates_in(clients, "client-ca-file") if clients else frozenset(), proxy)


def _names(data: dict[str, str], key: str) -> tuple[str, ...]:
    text = data.get(key, "")
    try:
        return msgspec.json.decode(text, type=tuple[str, ...]) if text else ()
    except msgspec.MsgspecError as error:
        raise TrustError(f"{key}: {error}") from error
