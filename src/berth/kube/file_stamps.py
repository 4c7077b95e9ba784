"""Detects changed files with one ``stat`` call each."""

import os
from typing import Final

FILE_CHECK_INTERVAL_S: Final = 10.0  # the kubelet updates mounted files about once a minute


def stamp(path: str) -> tuple[int, int, int] | None:
    """A value that changes with the file, also behind a symbolic link. None if the file is missing."""
    try:
        stat = os.stat(path)  # noqa: PTH116 - on a timer, for plain strings
    except OSError:
        return None
    return stat.st_mtime_ns, stat.st_size, stat.st_ino


def has_content(path: str) -> bool:
    """False if the file is missing or empty."""
    _, size, _ = stamp(path) or (0, 0, 0)
    return size > 0
