"""The serving certificates and their TLS contexts.

A certificate comes from the files in the flags or from ``--cert-dir``, or is self-signed. If a file changes, new
connections get the new certificate. If that is invalid, the old one stays.

Source: k8s apiserver pkg/server/options/serving.go; pkg/server/dynamiccertificates/.
"""

import base64
import datetime as dt
import hashlib
import ipaddress
import logging
import ssl
import warnings
from pathlib import Path
from typing import Final, Self

import msgspec

from berth.core.config.options import CIPHER_SUITES, TLS_VERSIONS, RunOptions
from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.file_stamps import FILE_CHECK_INTERVAL_S, stamp
from berth.kube.key_pairs import load_pair
from berth.process.runtime.forked import ForkError, run_in_fork
from berth.process.runtime.serving.client_cas import TrustKeeper
from berth.process.runtime.start_errors import ServingError

_LOG = logging.getLogger(__name__)

_DEFAULT_CIPHERS: Final = "ECDHE+AESGCM:ECDHE+CHACHA20"
"""For TLS 1.2: forward secrecy and authenticated encryption. OpenSSL's own default has CBC suites as well."""
_BASE_NAME: Final = "kube-scheduler"
_CURVES: Final = {23: "prime256v1", 24: "secp384r1", 25: "secp521r1", 29: "X25519"}
"""OpenSSL's names of the key exchange groups that Python can set, by their numbers in the flag."""


class CertificateError(ServingError):
    """A certificate cannot be read, made or used. The text names the file or flag and the reason."""


class KeyPair(msgspec.Struct, frozen=True):
    """A certificate chain and its key, in PEM. Its `repr` shows neither."""

    certificate: bytes
    key: bytes

    __repr__ = object.__repr__

    def load_into(self, context: ssl.SSLContext) -> None:
        """Load this pair into *context*, which must have none yet.

        Raises:
            CertificateError: the pair is invalid. *context* cannot be used afterwards.
        """
        try:
            load_pair(context, self.certificate, self.key)
        except (ssl.SSLError, ValueError) as error:
            raise CertificateError(f"the certificate and key cannot be used together: {error}") from error


def read_pair(certificate_file: str, key_file: str) -> KeyPair:
    """Read a certificate and its key from their files.

    Raises:
        CertificateError: one cannot be read.
    """
    contents = []
    for path in (certificate_file, key_file):
        try:
            contents.append(Path(path).read_bytes())
        except OSError as error:
            raise CertificateError(f"{path}: {error.strerror}") from error
    return KeyPair(*contents)


def make_pair(bind_address: str) -> KeyPair:
    """Make a self-signed pair for this machine, and for *bind_address* if that is one address.

    Raises:
        CertificateError: it cannot be made.
    """
    hosts = ["localhost", "127.0.0.1"]
    if not ipaddress.ip_address(bind_address).is_unspecified and bind_address not in hosts:
        hosts.append(bind_address)

    def make() -> bytes:
        from berth.process.runtime.serving import certificate_maker  # noqa: PLC0415 - large; only the child needs it

        return certificate_maker.make(hosts, dt.datetime.now(dt.UTC))

    try:
        key, mark, certificate = run_in_fork(make).partition(b"-----BEGIN CERTIFICATE-----")
    except ForkError as error:
        raise CertificateError(f"cannot create a self-signed certificate: {error}") from error
    return KeyPair(mark + certificate, key)


def _pair_in_directory(directory: Path, bind_address: str) -> tuple[Path, Path]:
    """The paths of the certificate and the key in *directory*.

    If one is missing, a self-signed pair is written first.
    """
    certificate_file = directory / f"{_BASE_NAME}.crt"
    key_file = directory / f"{_BASE_NAME}.key"
    if stamp(str(certificate_file)) is None or stamp(str(key_file)) is None:
        pair = make_pair(bind_address)
        try:
            _write(pair, certificate_file, key_file)
        except OSError as error:
            raise CertificateError(f"--cert-dir {directory}: {error.strerror}") from error
        _LOG.info("generated a self-signed certificate: %s", certificate_file)
    return certificate_file, key_file


def _write(pair: KeyPair, certificate_file: Path, key_file: Path) -> None:
    certificate_file.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
    certificate_file.write_bytes(pair.certificate)
    key_file.unlink(missing_ok=True)
    key_file.touch(mode=0o600, exist_ok=False)  # restrict access before the key is written
    key_file.write_bytes(pair.key)


def new_context(options: RunOptions) -> ssl.SSLContext:
    """A server's context with the versions, ciphers and curves of the flags, and no certificate yet.

    Raises:
        CertificateError: this build of OpenSSL cannot do what a flag asks for.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    name = TLS_VERSIONS.get(options.tls_min_version, "TLSv1_2")
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)  # old versions are the operator's own choice
        context.minimum_version = ssl.TLSVersion[name]
    context.set_ciphers(_DEFAULT_CIPHERS)
    if options.tls_cipher_suites:
        # As upstream, the suites of TLS 1.3 cannot be chosen.
        names = [CIPHER_SUITES[suite] for suite in options.tls_cipher_suites if "_WITH_" in suite]
        try:
            if names:
                context.set_ciphers(":".join(names))
        except ssl.SSLError as error:
            raise CertificateError(f"--tls-cipher-suites: none of them is in this build of OpenSSL: {error}") from error
    _set_curves(context, options.tls_curve_preferences)
    context.set_alpn_protocols(["http/1.1"])
    # A client's certificate is verified in a full handshake only, so sessions are not resumed.
    context.options |= ssl.OP_NO_TICKET | ssl.OP_NO_RENEGOTIATION
    context.num_tickets = 0
    # As in Go, an authority need not be a root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def _set_curves(context: ssl.SSLContext, numbers: tuple[int, ...]) -> None:
    if not numbers:
        return
    known = [_CURVES[number] for number in numbers if number in _CURVES]
    if not known:
        raise CertificateError(f"--tls-curve-preferences: none of {', '.join(map(str, numbers))} can be set here")
    context.set_ecdh_curve(known[0])
    if len(numbers) > 1:
        _LOG.warning("--tls-curve-preferences: only one curve can be set here, %s is used", known[0])


class _Source(msgspec.Struct):
    """A certificate with its key, their files, and the server names (SNI) that it serves.

    The first source serves all other names.
    """

    pair: KeyPair
    files: tuple[str, ...] = ()
    names: tuple[str, ...] = ()
    stamps: tuple[object, ...] = ()

    @classmethod
    def read(cls, files: tuple[str, str], names: tuple[str, ...] = ()) -> Self:
        """Read the pair from a certificate's and a key's file."""
        stamps = tuple(map(stamp, files))
        return cls(read_pair(*files), files, names, stamps)


class TlsKeeper:
    """Renews the server's TLS context when certificate files or client CAs change.

    It replaces the context instead of changing it, because another thread may be using it in a handshake.

    Attributes:
        context: for the next connection.
    """

    def __init__(self, options: RunOptions, trust: TrustKeeper, *, clock: Clock = SYSTEM_CLOCK) -> None:
        """Make the context; `open` gives it its certificates.

        Raises:
            CertificateError: this build of OpenSSL cannot do what a flag asks for.
        """
        self._options = options
        self._trust = trust
        self._clock = clock
        self.context = new_context(options)
        self._sources: list[_Source] = []

    def open(self) -> None:
        """Load or make all certificates.

        Raises:
            CertificateError: one cannot be read, made or used.
        """
        options = self._options
        if options.tls_cert_file and options.tls_private_key_file:
            self._sources.append(_Source.read((options.tls_cert_file, options.tls_private_key_file)))
        elif options.cert_dir:
            files = _pair_in_directory(Path(options.cert_dir), options.bind_address)
            self._sources.append(_Source.read((str(files[0]), str(files[1]))))
        else:
            self._sources.append(_Source(make_pair(options.bind_address)))
            _LOG.info("generated a self-signed certificate in memory")
        for certificate_file, key_file, given in options.tls_sni_cert_key:
            names = tuple(name.lower() for name in given or _names_in(certificate_file))
            self._sources.append(_Source.read((certificate_file, key_file), names))
        self.context = self._new_context(self._sources)
        self._trust.subscribe(lambda _: self._follow_trust())

    @property
    def certificate_sha256(self) -> str:
        """The digest of the certificate that clients get if they send no server name."""
        encoded = self._sources[0].pair.certificate.partition(ssl.PEM_HEADER.encode())[2].partition(b"-")[0]
        return hashlib.sha256(base64.b64decode(encoded)).hexdigest()

    async def run(self) -> None:
        """Check the certificate files for changes at intervals, until cancelled."""
        while True:
            await self._clock.sleep(FILE_CHECK_INTERVAL_S)
            self.look()

    def look(self) -> None:
        """Reload each certificate whose files have changed."""
        for at, source in enumerate(self._sources):
            stamps = tuple(map(stamp, source.files))
            if stamps == source.stamps:
                continue
            source.stamps = stamps
            try:
                changed = msgspec.structs.replace(source, pair=read_pair(*source.files))
                sources = [*self._sources[:at], changed, *self._sources[at + 1 :]]
                self.context = self._new_context(sources)
            except CertificateError as error:
                _LOG.warning("%s; the certificate read before stays in use", error)
            else:
                self._sources = sources
                _LOG.info("certificate read again: %s", source.files[0])

    def _follow_trust(self) -> None:
        self.context = self._new_context(self._sources)

    def _new_context(self, sources: list[_Source]) -> ssl.SSLContext:
        """Build a TLS context that selects the certificate by the client's server name (SNI).

        The first certificate is the default.
        """
        contexts = [self._context_of(source) for source in sources]
        named: dict[str, ssl.SSLContext] = {}
        for source, context in zip(sources, contexts, strict=True):
            for name in source.names:
                named.setdefault(name, context)

        def choose(tls: ssl.SSLObject | ssl.SSLSocket, name: str | None, _: ssl.SSLContext) -> None:
            asked = (name or "").lower()
            context = named.get(asked) or named.get("*." + asked.partition(".")[2])
            if context is not None:
                tls.context = context

        if named:
            contexts[0].sni_callback = choose
        return contexts[0]

    def _context_of(self, source: _Source) -> ssl.SSLContext:
        """Build a TLS context with one certificate. If there are client CAs, it requests client certificates."""
        context = new_context(self._options)
        try:
            source.pair.load_into(context)
        except CertificateError as error:
            raise CertificateError(f"{', '.join(source.files)}: {error}") from error
        authorities = self._trust.current.certificates()
        if authorities:
            try:
                context.load_verify_locations(cadata=b"".join(authorities))
                context.verify_mode = ssl.CERT_OPTIONAL
            except ssl.SSLError as error:
                _LOG.warning("authorities for client certificates cannot be used: %s", error)
        return context


def _names_in(certificate_file: str) -> tuple[str, ...]:
    """The names and addresses that a certificate is for."""
    from cryptography import x509  # noqa: PLC0415 - large, and needed for one rare flag only

    try:
        certificate = x509.load_pem_x509_certificate(Path(certificate_file).read_bytes())
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except (OSError, ValueError, x509.ExtensionNotFound) as error:
        raise CertificateError(f"--tls-sni-cert-key: {certificate_file}: no names found: {error}") from error
    return (*names.get_values_for_type(x509.DNSName), *map(str, names.get_values_for_type(x509.IPAddress)))
