"""Reads the files of a folder or archive. Archives are extracted in memory, so path traversal is impossible."""

import lzma
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from pathlib import Path, PurePath
from typing import IO, Final, Literal, NamedTuple

from berth.simulated.worlds.snapshot import InputError
from berth.tools.records.input_budget import InputBudget
from berth.tools.sources.bounded_reader import GZIP_START, content_of

_SUFFIXES: Final = (".yaml", ".yml", ".json")
_ZIP: Final = b"PK\x03\x04"
_TAR_MODES: Final[dict[bytes, Literal["r:gz", "r:bz2", "r:xz"]]] = {
    GZIP_START: "r:gz",
    b"BZh": "r:bz2",
    b"\xfd7zXZ": "r:xz",
    b"\x5d\x00\x00": "r:xz",  # the older format .lzma
}
_CORRUPTION_ERRORS: Final = (OSError, EOFError, zlib.error, lzma.LZMAError, tarfile.TarError, zipfile.BadZipFile)
_ZIP_ERRORS: Final = (RuntimeError, ValueError)  # encryption or unknown compression; corrupt name or offset


class Member(NamedTuple):
    """A file of a folder or an archive. *data* is None unless the file's name suggests YAML or JSON."""

    path: PurePath
    data: bytes | None


class _Entry(NamedTuple):
    """A file in an archive. *is_unpacked_anyway* if the archive cannot skip it, as in a compressed tar file."""

    path: PurePath
    size_bytes: int
    content: IO[bytes]
    is_unpacked_anyway: bool


def files_in_folder(folder: Path, budget: InputBudget) -> Iterator[Member]:
    """Yield the files below *folder* in sorted order, without hidden ones. Raises `OSError` and `InputError`."""
    for path in sorted(folder.rglob("*")):
        if not path.is_file() or _is_hidden(path.relative_to(folder)):
            continue
        if not _is_wanted(path):
            yield Member(path, None)
            continue
        with path.open("rb") as file:
            yield Member(path, content_of(file, path.stat().st_size, str(path), budget))


def is_archive(file: IO[bytes]) -> bool:
    """Return True for a zip or tar file, also a compressed one. *file* must be at its start, and is left there."""
    try:
        if _starts_with(file, _ZIP):
            return True
        with _open_tar(file) as tar:
            return tar.next() is not None  # any file of zeros is an empty tar file
    except _CORRUPTION_ERRORS:  # `content_of` reports corrupt gzip data later
        return False
    finally:
        file.seek(0)


def files_in_archive(file: IO[bytes], name: str, budget: InputBudget) -> list[Member]:
    """Return the files of an archive, sorted like those of a folder. Raises `InputError`."""
    members = []
    try:
        for entry in _entries(file):
            budget.spend("objects", 1, name)
            path = PurePath(name, *(part for part in entry.path.parts if part != "/"))
            is_visible = not _is_hidden(entry.path)
            data = None
            if is_visible and _is_wanted(path):
                data = content_of(entry.content, entry.size_bytes, str(path), budget)
            elif entry.is_unpacked_anyway:
                budget.spend("bytes", entry.size_bytes, str(path))
            if is_visible:
                members.append(Member(path, data))
    except (*_CORRUPTION_ERRORS, *_ZIP_ERRORS) as error:
        raise InputError(f"{name}: the archive cannot be read: {error}") from error
    return sorted(members, key=lambda each: each.path)


def _entries(file: IO[bytes]) -> Iterator[_Entry]:
    if _starts_with(file, _ZIP):
        with zipfile.ZipFile(file) as archive:
            for entry in archive.infolist():
                if not entry.is_dir():
                    with archive.open(entry) as content:
                        yield _Entry(PurePath(entry.filename.replace("\\", "/")), entry.file_size, content, False)
        return
    with _open_tar(file) as tar:
        for member in tar:
            if member.isfile() and (opened := tar.extractfile(member)):
                yield _Entry(PurePath(member.name), member.size, opened, tar.fileobj is not file)


def _starts_with(file: IO[bytes], start: bytes) -> bool:
    found = file.read(len(start))
    file.seek(0)
    return found == start


def _open_tar(file: IO[bytes]) -> tarfile.TarFile:
    """Open a tar file in the one format that its first bytes name.

    By itself, `tarfile` tries all formats. It then decodes a file of zeros as LZMA to its end, and gzip data can pass
    the checksum of a plain tar file by chance.
    """
    for start, mode in _TAR_MODES.items():
        if _starts_with(file, start):
            return tarfile.open(fileobj=file, mode=mode)
    return tarfile.open(fileobj=file, mode="r:")


def _is_wanted(path: PurePath) -> bool:
    return path.name.lower().removesuffix(".gz").endswith(_SUFFIXES)


def _is_hidden(path: PurePath) -> bool:
    return any(part.startswith(".") and part != ".." for part in path.parts)
