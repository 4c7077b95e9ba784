"""The errors of a configuration, worded like kube-scheduler's field errors, and the exception that carries them.

Decoding, validation, feature gates and flags all report a `Fault`, so that one run shows every error of the input. The
command prints one line per error and exits 1. Each line contains upstream's own words where tools may search for
them.
"""

import enum
import json
from collections.abc import Iterable, Sequence
from difflib import get_close_matches

import msgspec

from berth.api.durations import Duration
from berth.core.config.redaction import redacted


class FaultKind(enum.Enum):
    """The kind of broken rule. The value is its phrase in messages."""

    INVALID = "Invalid value"
    REQUIRED = "Required value"
    DUPLICATE = "Duplicate value"
    NOT_SUPPORTED = "Unsupported value"
    FORBIDDEN = "Forbidden"
    STRICT = "strict decoding error"  # unknown field, or a key given twice
    OTHER = ""  # the detail says it all


_WITH_VALUE = frozenset({FaultKind.INVALID, FaultKind.DUPLICATE, FaultKind.NOT_SUPPORTED})
_MISSING = "does not exist"


class Fault(msgspec.Struct, frozen=True):
    """One error in a configuration: its place, the broken rule, and the value.

    ``str(fault)`` is one line: ``<place>: <path>: <kind>: <value>: <detail>; did you mean "<meant>"?``. Required and
    Forbidden carry no value. The detail of a strict decoding error contains the path.

    Attributes:
        path: the path of the value in the document, or the flag.
        kind: the broken rule.
        value: the value received.
        detail: the values that would be right.
        meant: the most similar known name; empty if none is similar.
        place: the file and line, or the flag; empty if unknown.
    """

    path: str
    kind: FaultKind
    value: object = None
    detail: str = ""
    meant: str = ""
    place: str = ""

    def __str__(self) -> str:
        parts = [self.place, "" if self.kind is FaultKind.STRICT else self.path, self.kind.value]
        if self.kind in _WITH_VALUE:
            parts.append(show(redacted(self.value, self.path)))
        parts.append(self.detail)
        return _one_line(": ".join(part for part in parts if part) + self._advice())

    def _advice(self) -> str:
        if self.meant:
            return f'; did you mean "{self.meant}"?'
        is_missing_plugin = self.path.endswith(".name") and self.detail.endswith(_MISSING)
        return "; if it is your own plugin, give --plugin-dir with its folder, or --plugin" if is_missing_plugin else ""


_LEAST_ALIKE = 0.7  # share of equal letters; below it a suggestion misleads more often than it helps
_SLIPS = 2  # wrong letters allowed in a long name


def closest(name: str, known: Iterable[str]) -> str:
    """The known name that *name* is most likely a typo of, ignoring case. Empty if none is similar."""
    by_lower_case = {each.lower(): each for each in known}
    alike = max(_LEAST_ALIKE, 1 - _SLIPS / max(len(name), 1))
    found = get_close_matches(name.lower(), by_lower_case, n=1, cutoff=alike)
    return by_lower_case[found[0]] if found else ""


def _one_line(text: str) -> str:
    return " ".join(text.splitlines())


def show(value: object) -> str:
    """Format *value* for a message: strings and durations in double quotes, numbers bare, structures as JSON."""
    if value is None:
        return "null"
    if isinstance(value, str | bool | int | float | list | tuple | dict):
        return json.dumps(value, ensure_ascii=False, default=str)
    return f'"{value}"' if isinstance(value, Duration) else str(value)


def invalid(path: str, value: object, detail: str) -> Fault:
    return Fault(path, FaultKind.INVALID, value, detail)


def required(path: str, detail: str = "") -> Fault:
    return Fault(path, FaultKind.REQUIRED, detail=detail)


def duplicate(path: str, value: object) -> Fault:
    return Fault(path, FaultKind.DUPLICATE, value)


def not_supported(path: str, value: object, supported: Iterable[str]) -> Fault:
    listed = ", ".join(json.dumps(known) for known in supported)
    return Fault(path, FaultKind.NOT_SUPPORTED, value, f"supported values: {listed}")


def forbidden(path: str, detail: str) -> Fault:
    return Fault(path, FaultKind.FORBIDDEN, detail=detail)


def other(path: str, detail: str) -> Fault:
    """Return a `Fault` that is not about one value, such as a file that cannot be read."""
    return Fault(path, FaultKind.OTHER, detail=detail)


def plugin_type(point: str) -> str:
    """The name of an extension point's plugin type in messages: ``PreFilterPlugin`` for ``preFilter``."""
    return f"{point[:1].upper()}{point[1:]}Plugin"


def no_such_plugin(point: str, name: str) -> str:
    return f'{plugin_type(point)} "{name}" {_MISSING}'


_COMPARED = frozenset({"leaderElection"})  # objects with rules that compare one field with another


def independent(later: Iterable[Fault], earlier: Sequence[Fault]) -> list[Fault]:
    """Return the *later* errors, except those that may be mere consequences of the *earlier* ones."""
    return [fault for fault in later if not any(_follows(fault, first) for first in earlier)]


def _follows(fault: Fault, first: Fault) -> bool:
    """Tell whether *fault* may be a consequence of *first*, whose invalid value was replaced by its default."""
    around, _, name = first.path.rpartition(".")
    if first.kind is FaultKind.STRICT:
        unread = first.path.removesuffix(name) + first.meant if first.meant else first.path
    else:
        unread = around if around in _COMPARED else first.path
    return fault.path == unread or fault.path.startswith((f"{unread}.", f"{unread}["))


class ConfigError(Exception):
    """The configuration cannot be used; ``faults`` holds every reason, in the order of the input.

    ``str(error)`` has one line per `Fault`.
    """

    def __init__(self, faults: Iterable[Fault]) -> None:
        self.faults = tuple(faults)
        super().__init__("\n".join(str(fault) for fault in self.faults))


def refuse(faults: Sequence[Fault]) -> None:
    """Raise all *faults* as one `ConfigError`, if there are any."""
    if faults:
        raise ConfigError(faults)
