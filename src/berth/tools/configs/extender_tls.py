"""The TLS settings of extenders.

Source: k8s pkg/scheduler/extender.go, ``makeTransport``; client-go transport/transport.go, ``TLSConfigFor``.
"""

import base64
import ssl
from collections.abc import Hashable, Sequence
from functools import lru_cache
from pathlib import Path

from berth.core.config.field_errors import other, refuse
from berth.core.config.types import Extender, ExtenderTLSConfig
from berth.kube.credentials import Credentials
from berth.kube.errors import CredentialsError
from berth.kube.file_stamps import stamp


def check_certificates(extenders: Sequence[Extender]) -> None:
    """Load the certificates of all extenders. Raises `ConfigError` if one cannot be used."""
    faults = []
    for index, extender in enumerate(extenders):
        try:
            tls_context(extender)
        except CredentialsError as fault:
            faults.append(other(f"extenders[{index}].tlsConfig", f"couldn't build extenders: {fault}"))
    refuse(faults)


def tls_context(extender: Extender) -> ssl.SSLContext | None:
    """The TLS context for calls of an extender, or None for the system's defaults.

    Certificate files are read again if they have changed.

    Raises:
        CredentialsError: a file is missing, or its content cannot be used.
    """
    tls = extender.tls_config or ExtenderTLSConfig()
    stamps = tuple(stamp(path) for path in (tls.ca_file, tls.cert_file, tls.key_file) if path)
    return _context(tls, stamps, enable_https=extender.enable_https)


@lru_cache(maxsize=32)
def _context(tls: ExtenderTLSConfig, _stamps: Hashable, *, enable_https: bool) -> ssl.SSLContext | None:
    has_ca = bool(tls.ca_data or tls.ca_file)
    has_pair = bool((tls.cert_data or tls.cert_file) and (tls.key_data or tls.key_file))
    is_insecure = tls.insecure or (enable_https and not has_ca)
    if not (has_ca or has_pair or is_insecure or tls.server_name):
        return None
    if has_ca and is_insecure:
        raise CredentialsError("specifying a root certificates file with the insecure flag is not allowed")
    ca = _pem(tls.ca_data, tls.ca_file)
    certificate = _pem(tls.cert_data, tls.cert_file)
    return Credentials(
        server="the extender",
        ca_pem=ca,
        cert_pem=certificate if has_pair else "",
        key_pem=_pem(tls.key_data, tls.key_file),
        verify=not is_insecure,
    ).ssl_context()


def _pem(data: str, path: str) -> str:
    try:
        content = base64.b64decode(data) if data or not path else Path(path).read_bytes()
    except OSError as fault:
        raise CredentialsError(f"open {path}: {str(fault.strerror).lower()}") from fault
    return content.decode("ascii", "ignore")  # comments between certificates may have other characters
