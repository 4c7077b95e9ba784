"""Loads certificates and keys from memory into a TLS context, which accepts only files.

Used for the client certificate and for the serving port's certificate.
"""

import os
import ssl
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


def load_pair(context: ssl.SSLContext, certificate: bytes, key: bytes) -> None:
    """Load a certificate, with its chain, and its key into *context*; both in PEM.

    Raises:
        ssl.SSLError: the pair is invalid.
        ValueError: the key is encrypted.
        OSError: there are no files in memory, and no temporary file can be written.
    """
    with _private_file() as path:
        path.write_bytes(certificate.rstrip(b"\n") + b"\n" + key)
        context.load_cert_chain(path, password=_no_password)


@contextmanager
def _private_file() -> Iterator[Path]:
    """Yield the path of a private file. If possible it is in memory, to keep the key off disk."""
    descriptor = _file_in_memory()
    if descriptor is None:
        # Only our user can read the folder. Windows could not open a temporary file for a second time.
        with tempfile.TemporaryDirectory(prefix="berth-") as folder:
            yield Path(folder) / "pair.pem"
        return
    try:
        yield Path(f"/proc/self/fd/{descriptor}")
    finally:
        os.close(descriptor)


def _file_in_memory() -> int | None:
    """Create a file in memory, and return its descriptor, or None where that is unsupported, as on macOS."""
    try:
        return os.memfd_create("berth-certificate")
    except AttributeError, OSError:
        return None


def _no_password() -> str:
    """Reject encrypted keys. Without this, OpenSSL would prompt on the terminal."""
    raise ValueError("the key is encrypted")
