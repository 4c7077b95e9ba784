"""Reads and writes *segments*, the files of a recording, which are zstd-compressed JSON Lines.

Readers also accept uncompressed files, and files that are still being written.

The scheduler never waits for the disk. If the disk is too slow, lines are dropped until the next segment begins. If the
disk fails, or one segment exceeds `--record-size`, recording is off until the next start. If the disk hangs, memory
grows and the process cannot exit.
"""

import io
import os
import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import IO, Final, NamedTuple

import msgspec
import zstandard

from berth.simulated.worlds.input_limits import NO_LIMITS, InputLimits
from berth.simulated.worlds.snapshot import InputError
from berth.tools.records.encoding import decode_line
from berth.tools.records.input_budget import InputBudget
from berth.tools.records.lines import Header, Line, ManifestLine, StateEnd
from berth.tools.records.migrations import migrated_line, with_current_decision

_NAME: Final = re.compile(r"\d{8}T\d{6}\.\d{6}Z\.jsonl\.zst")
_NAME_FORMAT: Final = "%Y%m%dT%H%M%S.%fZ.jsonl.zst"
_ZSTD_START: Final = b"\x28\xb5\x2f\xfd"
FIRST_BYTES: Final = (_ZSTD_START, b'{"v":')
_FAST_LEVEL: Final = 1  # of zstd; the compression shares the CPU with scheduling
_READ_BYTES: Final = 1024  # few, because even these can unpack to 32 MiB


class RecordingError(InputError):
    """A dump or a recording cannot be read or written."""


class IncompleteStateError(RecordingError):
    """A recording file ends within its initial cluster state. The recording's other files may still be usable."""


class RecordingFile(NamedTuple):
    """One file of a recording, at the path *place*. If *data* is given, it is read instead of the file.

    The *limits* apply to each file alone, because a reader holds only one in memory. Only the initial state adds up,
    and each later line must fit into the rest, so a recording of many events stays readable.
    """

    place: str
    data: bytes | None = None
    limits: InputLimits = NO_LIMITS

    def header(self) -> Header:
        return next(line for _, line in self.lines() if isinstance(line, Header))

    def lines(self) -> Iterator[tuple[int, Line]]:
        """Yield each line's number and decoded value, starting with a `Header`. Raises `InputError`."""
        budget = InputBudget(self.limits)
        number = 1
        header = None
        has_state = False
        try:
            with Path(self.place).open("rb") if self.data is None else io.BytesIO(self.data) as file:
                for text in _whole_lines(file, budget, self.place):
                    line = decode_line(migrated_line(text, header) if header else text)
                    if isinstance(line, Header) != (number == 1):
                        raise RecordingError(f'{self.place}:{number}: only the first line must have the key "v"')
                    if isinstance(line, Header):
                        header = line
                    if not has_state or isinstance(line, ManifestLine):
                        budget.spend("objects", 1, self.place)
                        budget.spend("bytes", len(text), self.place)
                    has_state = has_state or isinstance(line, StateEnd)
                    yield number, with_current_decision(line, header)
                    number += 1
        except OSError as error:
            raise RecordingError(f"{self.place}: {error.strerror or error}") from error
        except (msgspec.DecodeError, zstandard.ZstdError, UnicodeDecodeError, RecursionError) as error:
            raise RecordingError(f"{self.place}:{number}: this is no line of a recording: {error}") from error
        if not has_state:
            raise IncompleteStateError(f"{self.place}:{number}: the file ends before the state of the cluster is whole")


def _whole_lines(file: IO[bytes], budget: InputBudget, place: str) -> Iterator[bytes]:
    """Yield the complete lines of a file. The reader of the zstd library would lose the end of an unfinished file."""
    data = file.read(_READ_BYTES)
    line = bytearray()
    unpacker = zstandard.ZstdDecompressor().decompressobj(read_across_frames=True)
    is_packed = data.startswith(_ZSTD_START)
    while data:
        unpacked = unpacker.decompress(data) if is_packed else data
        for part in io.BytesIO(unpacked):
            budget.check("bytes", len(line) + len(part), place)
            line += part
            if part.endswith(b"\n"):
                yield bytes(line)
                line.clear()
        data = file.read(_READ_BYTES)


def is_recording(path: Path) -> bool:
    """Return whether *path* is a dump, a recording file, or a folder of recording files. Raises `OSError`."""
    if not path.is_file():
        return path.is_dir() and bool(_files(path))
    with path.open("rb") as file:
        return file.read(_READ_BYTES).startswith(FIRST_BYTES)


def segments_of(path: Path, limits: InputLimits = NO_LIMITS) -> list[RecordingFile]:
    """Return the recording files in the folder *path*, oldest first, or *path* itself if it is not a folder.

    Raises `RecordingError` if the folder is unreadable or has no recording.
    """
    try:
        files = _files(path) if path.is_dir() else [path]
    except OSError as error:
        raise RecordingError(f"{path}: {error.strerror}") from error
    if not files:
        raise RecordingError(f"{path}: the folder has no recording; only the leader writes one, with --record")
    return [RecordingFile(str(file), limits=limits) for file in files]


def _files(folder: Path) -> list[Path]:
    return sorted(file for file in folder.iterdir() if _NAME.fullmatch(file.name))


def compress(data: bytes) -> bytes:
    return zstandard.compress(data)


def open_private(path: Path | str, mode: str) -> IO[bytes]:
    """Open a file for writing. Only its owner may read a new file."""
    return open(path, mode, opener=lambda name, flags: os.open(name, flags, 0o600))


class SegmentWriter:
    """Writes one file of a recording, and deletes the oldest files to keep the recording within *limit_bytes*.

    All methods may raise `OSError`.
    """

    def __init__(self, folder: Path, start_s: float, limit_bytes: int) -> None:
        self._older = {file: file.stat().st_size for file in _files(folder)}
        name = datetime.fromtimestamp(start_s, UTC).strftime(_NAME_FORMAT)
        if self._older and name <= (last := max(self._older).name):  # the clock was set back, but names give the order
            name = (datetime.fromisoformat(last.removesuffix(".jsonl.zst")) + timedelta(seconds=1)).strftime(
                _NAME_FORMAT
            )
        self._file = open_private(folder / name, "xb")
        self._compressor = zstandard.ZstdCompressor(_FAST_LEVEL).compressobj()
        self._limit_bytes = limit_bytes
        self.size_bytes = 0

    def write(self, data: bytes) -> None:
        """Compress *data*, append it to the file and flush it, so that a concurrent reader finds all of it.

        Raises `RecordingError` if this file alone exceeds the size limit of the whole recording.
        """
        self._append(self._compressor.compress(data) + self._compressor.flush(zstandard.COMPRESSOBJ_FLUSH_BLOCK))

    def close(self) -> None:
        with self._file:
            self._append(self._compressor.flush())

    def abandon(self) -> None:
        """Close the file after an error, without ending the zstd frame. Its complete lines stay readable."""
        self._file.close()

    def _append(self, packed: bytes) -> None:
        self.size_bytes += len(packed)
        if self.size_bytes > self._limit_bytes:
            raise RecordingError(f"one file needs more than the {self._limit_bytes} bytes of --record-size")
        while self.size_bytes + sum(self._older.values()) > self._limit_bytes:
            oldest = next(iter(self._older))
            oldest.unlink(missing_ok=True)
            del self._older[oldest]
        self._file.write(packed)
        self._file.flush()
