"""Reads the certificates, keys and tokens that a kubeconfig or a service account names. No error quotes them."""

import base64
import logging
import re
import ssl
from pathlib import Path
from typing import Final

from berth.api.documents import read_at_most
from berth.kube.errors import CredentialsError, CredentialsPendingError

_LOG = logging.getLogger(__name__)

_MOST_MIB: Final = 16  # a kubeconfig of 2000 clusters, each with its CA, certificate and key
_CERTIFICATE: Final = re.compile(r"-----BEGIN CERTIFICATE-----([^-]*)")


def read_file(path: str) -> bytes:
    """Return the content of a kubeconfig, or of a file that it names. Raises `OSError`, also if it is too large."""
    with Path(path).open("rb") as file:
        return read_at_most(file, _MOST_MIB)


def read_pem(path: str, data: str = "") -> str:
    """Return the PEM text from the base64 *data* of a kubeconfig, or else from the file at *path*."""
    try:
        content = base64.b64decode("".join(data.split()), validate=True) if data or not path else _read(path)
    except ValueError:
        raise CredentialsError("certificate or key data is not base64") from None
    # `ssl` takes only ASCII, but the comments between certificates may be in any language and encoding.
    return content.decode("utf-8-sig", "replace").encode("ascii", "replace").decode()


def read_authorities(path: str, data: str = "") -> str:
    """Like `read_pem`, for a bundle of CAs. As in Go, a broken certificate does not spoil the others.

    A bundle without any valid certificate is returned as it is, because an empty text stands for the system's CAs.
    """
    bundle = read_pem(path, data)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    valid = []
    for number, body in enumerate(_CERTIFICATE.findall(bundle), 1):
        try:
            certificate = base64.b64decode(body)
            context.load_verify_locations(cadata=certificate)
        except ValueError, ssl.SSLError:
            _LOG.warning("%s: certificate %d is malformed", "certificate-authority-data" if data else path, number)
        else:
            valid.append(ssl.DER_cert_to_PEM_cert(certificate))
    return "".join(valid) or bundle


def read_bearer(token_file: str) -> str:
    """The Authorization header for the token in a file."""
    try:
        token = _read(token_file).decode("utf-8-sig").strip()
    except UnicodeDecodeError:
        raise CredentialsPendingError(f"{token_file}: not text") from None
    if not token:
        raise CredentialsPendingError(f"{token_file}: empty")
    return bearer(token)


def bearer(token: str) -> str:
    """The Authorization header for *token*."""
    return f"Bearer {header_value(token.strip(), 'the token')}"


def header_value(value: str, what: str) -> str:
    """Return *value* if it is safe in an HTTP header. A line break in it would start another header."""
    if not value.isprintable():
        raise CredentialsError(f"{what} has a line break or another control character")
    return value


def expiry_of(cert_pem: str) -> float:
    """The expiry of a certificate, in seconds since 1970."""
    from cryptography import x509  # noqa: PLC0415 - large, and needed for plugins that hand out certificates only

    try:
        return x509.load_pem_x509_certificate(cert_pem.encode()).not_valid_after_utc.timestamp()
    except ValueError as error:
        raise CredentialsPendingError("exec: the certificate handed out is malformed") from error


def _read(path: str) -> bytes:
    try:
        return read_file(path)
    except OSError as error:
        raise CredentialsPendingError(f"{path}: {error.strerror}") from error
