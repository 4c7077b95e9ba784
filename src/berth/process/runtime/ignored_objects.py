"""Logs and counts the objects that the scheduler leaves out.

An object is left out if it cannot be decoded, or if a handler raises. Its next version is tried again. The log is
limited to some lines a minute, so that users cannot flood it with bad objects.
"""

import logging
from collections.abc import Callable
from pathlib import PurePath
from traceback import extract_tb
from typing import Final

import msgspec

from berth.core.log_lines.few_warnings import FewWarnings

_LOG = logging.getLogger(__name__)

_MOST_SHOWN: Final = 300  # characters of a name or a reason; users choose them, and could flood the log


class LeftOut:
    """Logs and counts objects that are left out.

    Args:
        count: called with the resource of each object, such as ``pods``.
        monotonic: the monotonic clock, in seconds.
    """

    def __init__(self, count: Callable[[str], None], monotonic: Callable[[], float]) -> None:
        self._count = count
        self._warnings = FewWarnings(_LOG, monotonic=monotonic)

    def __call__(self, path: str, name: str, error: Exception) -> None:
        """Report the object *name* of the collection at *path*, left out because of *error*."""
        resource = path.rpartition("/")[2]
        self._count(resource)
        self._warnings.warn("%s %.300s is left out: %s", resource, name or "(unknown)", _reason(error))


def _reason(error: Exception) -> str:
    """The error's text. If the error is in our own code, also its type, file and line."""
    text = str(error)[:_MOST_SHOWN]
    frames = extract_tb(error.__traceback__)
    if isinstance(error, msgspec.MsgspecError) or not frames:
        return text
    at = frames[-1]
    return f"{type(error).__name__}: {text} ({PurePath(at.filename).name}:{at.lineno})"
