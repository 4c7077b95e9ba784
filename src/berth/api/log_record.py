"""Parts of log lines: verbosity levels, references to objects, and key-value pairs.

Verbosity *n* is the level ``20 - n`` of `logging`, so INFO is 0 and DEBUG is 10. A record carries its pairs under
``fields``. `berth.process.runtime.logs` formats them.
"""

import logging
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Protocol

import msgspec

from berth.api.meta import PodKey

V1, V2, V3, V4, V5, V6, V10 = (logging.INFO - verbosity for verbosity in (1, 2, 3, 4, 5, 6, 10))
_IS_MUTED = ContextVar("is_muted", default=False)


class Keyed(Protocol):
    """Any type of pod that has a key."""

    @property
    def key(self) -> PodKey:
        """The pod's ``namespace/name``."""


class ObjectRef(msgspec.Struct, frozen=True):
    """A reference to an API object: ``namespace/name`` in text logs, an object with both fields in JSON logs."""

    name: str
    namespace: str = ""

    @classmethod
    def of_key(cls, key: str) -> ObjectRef:
        """The reference for ``namespace/name``, or for a bare name."""
        namespace, _, name = key.rpartition("/")
        return cls(name, namespace)

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


def ref(pod: Keyed) -> ObjectRef:
    return ObjectRef.of_key(pod.key)


def as_set(names: Iterable[str]) -> dict[str, dict[str, str]]:
    """A set of names as upstream logs it: each name is a key with an empty object."""
    return {name: {} for name in sorted(names)}


def fields(values: Mapping[str, Any] | None = None, /, **more: Any) -> dict[str, Any]:
    """The ``extra`` argument of a logging call, so that the line has these pairs. Use the key ``err`` for an error."""
    return {"fields": {**values, **more} if values else more}


@contextmanager
def muted() -> Iterator[None]:
    """Drop this thread's log lines within the block. Dry runs of the scheduling cycle use this."""
    token = _IS_MUTED.set(True)
    try:
        yield
    finally:
        _IS_MUTED.reset(token)


def write(log: logging.Logger, level: int, message: str, pairs: Mapping[str, Any]) -> None:
    """Write a line whose level is known to be enabled. The caller's file and line are logged.

    This does the same as ``log.log`` at less cost, because ``-v 2`` writes a line for every pod.
    """
    if _IS_MUTED.get():
        return
    frame = sys._getframe(1)  # noqa: SLF001 - as `logging` does
    record = log.makeRecord(log.name, level, frame.f_code.co_filename, frame.f_lineno, message, (), None)
    record.fields = pairs
    log.handle(record)
