"""Logs each distinct ``Warning`` header of the API server once.

Source: k8s apimachinery pkg/util/net/http.go, ``NewWarningHeader``, for the format.
"""

import logging
import re
from typing import Final

_LOG = logging.getLogger(__name__)

_HEADER: Final = re.compile(rb'^warning: *299 \S+ "((?:[^"\\\n]|\\.)*)"', re.IGNORECASE | re.MULTILINE)
_ESCAPE: Final = re.compile(rb"\\(.)")
_REMEMBERED: Final = 1000  # a policy may name the pod in its warning, so there is no end to distinct ones
_LONGEST_BYTES: Final = 1024


class ServerWarnings:
    """Remembers the 1000 most recently seen warnings, and logs only the others."""

    def __init__(self) -> None:
        self._logged: dict[bytes, None] = {}  # least recently seen first

    def take(self, header_lines: list[bytes]) -> None:
        """Log the new warnings in the headers of one response."""
        headers = b"".join(header_lines)
        if b"arning:" not in headers:  # much cheaper than the pattern
            return
        for quoted in _HEADER.findall(headers):
            text = _ESCAPE.sub(rb"\1", quoted)[:_LONGEST_BYTES]
            if text in self._logged:
                del self._logged[text]
            else:
                _LOG.warning("the API server warns: %s", _printable(text))
            self._logged[text] = None
            if len(self._logged) > _REMEMBERED:
                del self._logged[next(iter(self._logged))]


def _printable(text: bytes) -> str:
    return "".join(each if each.isprintable() else " " for each in text.decode("utf-8", "replace"))
