"""Reads and unpacks files within a command's `InputBudget`. All functions raise `InputError` beyond that budget."""

import gzip
import io
import zlib
from typing import IO, Final

from berth.simulated.worlds.snapshot import InputError
from berth.tools.records.input_budget import InputBudget

GZIP_START: Final = b"\x1f\x8b"
_CHUNK_BYTES: Final = 1 << 20


def buffered(stream: IO[bytes] | gzip.GzipFile, name: str, budget: InputBudget) -> io.BytesIO:
    """Copy a stream of unknown size, such as a pipe, into memory. This spends nothing yet."""
    copy = io.BytesIO()
    while chunk := stream.read(_CHUNK_BYTES):
        budget.check("bytes", copy.tell() + len(chunk), name)
        copy.write(chunk)
    copy.seek(0)
    return copy


def content_of(file: IO[bytes], size_bytes: int, name: str, budget: InputBudget) -> bytes:
    """Return the content of a file of a known size, decompressed if it is gzipped, and spend its bytes."""
    budget.check("bytes", size_bytes, name)
    data = file.read()
    if data.startswith(GZIP_START):
        try:
            with gzip.open(io.BytesIO(data)) as unpacked:
                data = buffered(unpacked, name, budget).getvalue()
        except (OSError, EOFError, zlib.error) as error:
            raise InputError(f"{name}: damaged gzip data: {error}") from error
    budget.spend("bytes", len(data), name)
    return data
