"""Formats and filters log lines like kube-scheduler, on top of `logging`.

Lines have klog's header and ``key="value"`` pairs, or are JSON objects. This module also chooses their files and sets
the verbosity. `berth.core.log_lines` defines the levels and the pairs.

Source: k8s component-base logs/; klog.
"""

import fnmatch
import logging
import os
import sys
import time
from collections.abc import Callable, Mapping
from functools import lru_cache
from json.encoder import encode_basestring as _quoted
from pkgutil import iter_modules
from typing import Any, Final, TextIO

import msgspec

from berth.api.log_record import V3, ObjectRef
from berth.core import log_lines
from berth.core.config.options import RunOptions

_MAX_VERBOSITY: Final = logging.INFO - 1  # level 1; level 0 means something else to `logging`
_SEVERITIES: Final = ((logging.CRITICAL, "F"), (logging.ERROR, "E"), (logging.WARNING, "W"))
_FOREIGN: Final = ("asyncio", "aiohttp")  # their lines below a warning do not help operators
_FOREIGN_FROM: Final = 9  # from this verbosity on, they are logged anyway


def level_of(verbosity: int) -> int:
    """Convert a klog verbosity to a level of `logging`. A negative verbosity counts as 0."""
    return logging.INFO - max(0, min(verbosity, _MAX_VERBOSITY))


class LogControl:
    """Sets the verbosity of the running process."""

    def __init__(self, verbosity: int, vmodule: tuple[tuple[str, int], ...] = ()) -> None:
        self._verbosity = max(0, verbosity)
        self._vmodule = vmodule
        self._apply()

    @property
    def verbosity(self) -> int:
        return self._verbosity

    def set_verbosity(self, verbosity: int) -> None:
        """Set the verbosity of the log. Files that ``--vmodule`` names keep their own."""
        self._verbosity = max(0, verbosity)
        self._apply()

    def filter(self, record: logging.LogRecord) -> bool:
        """True if the verbosity of the record's source file lets the record through. Used only with ``--vmodule``."""
        return record.levelno >= self._level_in(record.module)

    def _level_in(self, module: str) -> int:
        for pattern, verbosity in self._vmodule:
            if fnmatch.fnmatchcase(module, pattern):
                return level_of(verbosity)
        return level_of(self._verbosity)

    def _apply(self) -> None:
        """Set all loggers to the verbosity of the most verbose file. `filter` drops the surplus lines of other files.

        Lines about pods are too frequent for that. Their loggers have a level of their own.
        """
        for module in iter_modules(log_lines.__path__, f"{log_lines.__name__}."):
            own = self._level_in(module.name.rpartition(".")[2]) if self._vmodule else logging.NOTSET
            logging.getLogger(module.name).setLevel(own)
        most = max(self._verbosity, *(verbosity for _, verbosity in self._vmodule), 0)
        logging.getLogger().setLevel(level_of(most))
        for name in _FOREIGN:
            logging.getLogger(name).setLevel(logging.DEBUG if most >= _FOREIGN_FROM else logging.WARNING)


def configure(options: RunOptions, *, out: TextIO | None = None, err: TextIO | None = None) -> LogControl:
    """Set up the log by the flags, replacing earlier handlers. *out* and *err* replace stdout and stderr."""
    as_json = options.logging_format == "json"
    split = options.log_json_split_stream if as_json else options.log_text_split_stream
    control = LogControl(options.v, options.vmodule)
    formatter = JsonFormatter() if as_json else TextFormatter()
    handlers = [logging.StreamHandler(err or sys.stderr)]
    if split:
        handlers[0].setLevel(logging.ERROR)
        quiet = logging.StreamHandler(out or sys.stdout)
        quiet.addFilter(lambda record: record.levelno < logging.ERROR)
        handlers.append(quiet)
    for handler in handlers:
        handler.setFormatter(formatter)
        if options.vmodule:
            handler.addFilter(control.filter)
    logging.setLogRecordFactory(Record)
    root = logging.getLogger()
    for old in root.handlers[:]:
        root.removeHandler(old)
    for handler in handlers:
        root.addHandler(handler)
    logging.captureWarnings(capture=True)
    return control


class Record(logging.LogRecord):
    """A log record without thread and process names.

    No line shows them, and looking them up costs more than the rest.
    """

    def __init__(
        self,
        name: str,
        level: int,
        pathname: str,
        lineno: int,
        msg: object,
        args: Any,
        exc_info: Any,
        func: str | None = None,
        sinfo: str | None = None,
    ) -> None:
        self.__dict__.update(_of_file(pathname))
        self.created = time.time()
        self.name = name
        self.levelno = level
        self.levelname = logging.getLevelName(level)
        self.lineno = lineno
        self.funcName = func or ""
        self.msg = msg
        self.args = args[0] if args and isinstance(args[0], Mapping) else args
        self.exc_info = exc_info
        self.stack_info = sinfo


@lru_cache(maxsize=1024)
def _of_file(path: str) -> dict[str, Any]:
    """The attributes that all records of a source file share."""
    return vars(logging.LogRecord("", logging.INFO, path, 0, "", None, None))


class TextFormatter(logging.Formatter):
    """Formats records as klog does: severity, date, time, process, file and line, the message, and key-value pairs."""

    def __init__(self) -> None:
        super().__init__()
        self._pid = f"{os.getpid():>7}"

    def format(self, record: logging.LogRecord) -> str:
        """Format a record as one line, or as several if a value or a traceback has line breaks."""
        second, fraction = divmod(record.created, 1)
        head = (
            f"{_severity(record.levelno)}{_date_and_time(int(second))}.{int(fraction * 1e6):06d} "
            f"{self._pid} {record.filename}:{record.lineno}] "
        )
        pairs: Mapping[str, Any] | None = getattr(record, "fields", None)
        message = record.getMessage()
        text = head + (message if pairs is None else _quoted(message))
        if pairs:
            text += "".join(f" {key}{_text_value(value)}" for key, value in pairs.items())
        if record.exc_info:
            text += "\n" + self.formatException(record.exc_info)
        return text


class JsonFormatter(logging.Formatter):
    """Formats a record as a line of JSON: ``ts``, ``caller``, ``msg``, ``v`` or ``err``, and key-value pairs."""

    def format(self, record: logging.LogRecord) -> str:
        line: dict[str, Any] = {
            "ts": round(record.created * 1000, 4),
            "caller": f"{record.filename}:{record.lineno}",
            "msg": record.getMessage(),
        }
        if record.levelno < logging.ERROR:
            line["v"] = max(0, logging.INFO - record.levelno)
        pairs: Mapping[str, Any] = getattr(record, "fields", None) or {}
        line.update((key, _json_value(value)) for key, value in pairs.items())
        if record.exc_info:
            line["stacktrace"] = self.formatException(record.exc_info)
            line.setdefault("err", str(record.exc_info[1]))
        return msgspec.json.encode(line).decode()


@lru_cache(maxsize=2)
def _date_and_time(second: int) -> str:
    return time.strftime("%m%d %H:%M:%S", time.localtime(second))


def _severity(level: int) -> str:
    if level < logging.WARNING:
        return "I"
    return next(letter for least, letter in _SEVERITIES if level >= least)


def _text_value(value: Any) -> str:
    """Format the value of a key-value pair, with the equals sign before it."""
    if isinstance(value, bool):
        return "=true" if value else "=false"
    if isinstance(value, (int, float)):
        return f"={value}"
    if isinstance(value, (dict, list)):
        return f"={msgspec.json.encode(_json_value(value)).decode()}"
    text = str(value)
    if "\n" not in text:
        return f"={_quoted(text)}"
    return "=<\n\t" + text.replace("\n", "\n\t") + "\n >"


def _json_value(value: Any) -> Any:
    """Convert *value* for JSON. An object reference becomes an object, as upstream."""
    if value is None or isinstance(value, bool | int | float | str):
        return value
    if isinstance(value, ObjectRef):
        return {"name": value.name, **({"namespace": value.namespace} if value.namespace else {})}
    if isinstance(value, list | tuple | set | frozenset):
        return [_json_value(each) for each in value]
    if isinstance(value, dict):
        return {str(key): _json_value(each) for key, each in value.items()}
    return str(value)


class _Failure(msgspec.Struct):
    since_s: float
    logged_s: float
    omitted: int = 0


class RepeatedWarnings:
    """Logs a repeating failure at once, then every *interval_s*, and logs its end."""

    def __init__(
        self, logger: logging.Logger, *, monotonic: Callable[[], float] = time.monotonic, interval_s: float = 60.0
    ) -> None:
        self._logger = logger
        self._monotonic = monotonic
        self._interval_s = interval_s
        self._failures: dict[str, _Failure] = {}

    def failed(self, what: str, error: object, *, for_s: float = 0.0) -> None:
        """Report that *what* failed, and has done so *for_s*. From verbosity 3 on, every failure is logged."""
        now_s = self._monotonic()
        failure = self._failures.get(what)
        if failure is None:
            self._failures[what] = _Failure(since_s=now_s - for_s, logged_s=now_s)
            self._logger.warning("%s: %s", what, error)
        elif now_s - failure.logged_s < self._interval_s:
            failure.omitted += 1
            self._logger.log(V3, "%s: %s", what, error)
        else:
            times = failure.omitted + 1
            failure.logged_s = now_s
            failure.omitted = 0
            self._logger.warning(
                "%s: still failing after %d s, %d times since the last line: %s",
                what,
                now_s - failure.since_s,
                times,
                error,
            )

    def recovered(self, what: str) -> None:
        """Report that *what* works. This is logged only after a failure."""
        failure = self._failures.pop(what, None)
        if failure is not None:
            self._logger.info("%s: works again after %d s", what, self._monotonic() - failure.since_s)
