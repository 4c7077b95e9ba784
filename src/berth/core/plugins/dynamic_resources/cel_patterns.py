"""Regular expressions in selectors: ``find`` and ``findAll``, and the size of a compiled pattern.

Users' patterns run in RE2, which takes linear time. Python's ``re`` can take exponential time.

Source: k8s apiserver/pkg/cel/library/regex.go.
"""

from functools import lru_cache
from typing import Any, Final

from berth.core.plugins.dynamic_resources.cel_values import INT, STRING, STRINGS, Function

_DEFAULT_MEMORY_BYTES: Final = 8 << 20  # RE2's own limit
_INSTRUCTION_BYTES: Final = 12  # RE2 takes 8, and keeps a third of its memory for the reversed pattern
_PROGRAM_BYTES: Final = 1_000  # for a program without instructions


def program_size(pattern: str, most: int) -> int | None:
    """Return the instructions of a pattern, or None if it is invalid. RE2 gives up at about *most* instructions."""
    try:
        return int(_compiled(pattern, _PROGRAM_BYTES + most * _INSTRUCTION_BYTES).programsize)
    except ValueError:
        return None


def _find_all(text: str, pattern: str, limit: int = -1) -> list[str]:
    found: list[str] = []
    end = -1
    for match in _regex(pattern).finditer(text):
        if len(found) == limit:
            break
        if match.end() > match.start() or match.start() != end:  # Go skips an empty match right after another one
            found.append(match[0])
        end = match.end()
    return found


def _find(text: str, pattern: str) -> str:
    match = _regex(pattern).search(text)
    return "" if match is None else str(match[0])


@lru_cache(maxsize=16)  # a pattern may take some megabytes
def _regex(pattern: str) -> Any:
    return _compiled(pattern, _DEFAULT_MEMORY_BYTES)


def _compiled(pattern: str, memory_bytes: int) -> Any:
    import re2  # noqa: PLC0415 - few selectors have patterns

    options = re2.Options()
    options.log_errors = False
    options.max_mem = memory_bytes
    try:
        compiled = re2.compile(pattern, options)
    except re2.error as fault:
        detail = fault.args[0] if fault.args else ""
        text = detail.decode(errors="replace") if isinstance(detail, bytes) else detail
        raise ValueError(f"error parsing regexp: {text}") from fault
    re2.purge()  # RE2's own cache would hold a hundred patterns
    return compiled


FUNCTIONS: Final = (
    Function("find", (STRING, STRING), STRING, _find),
    Function("findAll", (STRING, STRING), STRINGS, _find_all),
    Function("findAll", (STRING, STRING, INT), STRINGS, _find_all),
)
