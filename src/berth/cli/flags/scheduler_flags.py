"""Parses the scheduler's command line as Go's pflag does.

``_`` counts as ``-``. A boolean takes a value only after ``=``. Any other flag takes the next word, even if it starts
with a dash. Names cannot be abbreviated.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from types import MappingProxyType
from typing import Any

from msgspec.structs import replace

from berth import __version__
from berth.cli.flags.flag_kinds import BOOL
from berth.cli.flags.flag_table import FLAGS, GROUPS, Flag
from berth.core.config.field_errors import closest
from berth.core.config.options import RunOptions
from berth.core.config.redaction import redacted
from berth.core.config.versions import DEFAULT, ROWS

PROGRAM = "kube-scheduler"


class EarlyExit(Exception):  # noqa: N818 - asking for help is no error
    """The command ends with this exit code and output: help, the version, or a usage error."""

    def __init__(self, code: int, *, stdout: str = "", stderr: str = "") -> None:
        super().__init__(stderr or stdout)
        self.code = code
        self.stdout = stdout
        self.stderr = stderr

    def report(self) -> int:
        """Print the output, and return the exit code."""
        sys.stdout.write(self.stdout)
        sys.stderr.write(self.stderr)
        return self.code


def parse_flags(arguments: Sequence[str], program: str = PROGRAM, own: Sequence[str] = ()) -> RunOptions:
    """Read the command line after the program's name. *own* names the flags that the caller has taken out.

    Raises:
        EarlyExit: help (0) or the version (0) was asked for, or something is wrong (1, with the usage on stderr).
    """
    try:
        options = _options(arguments, program, own)
    except ValueError as error:
        usage = f"Usage: {program} [flags]\nUse '{program} --help' for the flags."
        raise EarlyExit(1, stderr=f"Error: {error}\n{usage}\n") from error
    if options.version in ("true", "raw"):
        raise EarlyExit(0, stdout=_version_text(options.version) + "\n")
    return options


def _options(arguments: Sequence[str], program: str, own: Sequence[str]) -> RunOptions:
    values: dict[str, Any] = {}
    for flag, text in _flags_and_values(arguments, program, own):
        kind = flag.kind
        try:
            value = kind.read(text)
        except ValueError as error:
            label = f"-{flag.short}, --{flag.name}" if flag.short else f"--{flag.name}"
            raise ValueError(f'invalid argument "{text}" for "{label}" flag: {error}') from error
        values[flag.name] = kind.fold(values.get(flag.name), value) if kind.fold else value
    if values.pop(_HELP.name, False):
        raise EarlyExit(0, stdout=_help(program))
    chosen: dict[str, Any] = {
        FLAGS[name].field: MappingProxyType(value) if isinstance(value, dict) else value
        for name, value in values.items()
    }
    options = RunOptions(**chosen, explicit=frozenset(values))
    return replace(options, shown=MappingProxyType(_shown(options)))


def _shown(options: RunOptions) -> dict[str, str]:
    """Every flag with its value as text, sorted by name. A login in a URL is hidden."""
    values = {name: getattr(options, FLAGS[name].field) for name in sorted(FLAGS)}
    return {name: "" if value is None else redacted(FLAGS[name].kind.show(value)) for name, value in values.items()}


def _flags_and_values(arguments: Sequence[str], program: str, own: Sequence[str]) -> Iterator[tuple[Flag, str]]:
    """Each flag of the command line with the text of its value, in order.

    Raises:
        ValueError: an unknown flag, a flag without its value, or a word that belongs to no flag.
    """
    words = iter(arguments)
    for word in words:
        if word == "--" or not word.startswith("-") or word == "-":
            strays = [*([] if word == "--" else [word]), *words]
            if any(strays):
                listed = " ".join(f'"{stray}"' for stray in strays)
                raise ValueError(f'"{program}" does not take any arguments, got [{listed}]')
            return
        flag, text, label = _long(word, own) if word.startswith("--") else _short(word)
        if text is None:
            text = flag.kind.bare
        if text is None:
            text = next(words, None)
        if text is None:
            raise ValueError(f"flag needs an argument: {label}")
        yield flag, text


def _long(word: str, own: Sequence[str]) -> tuple[Flag, str | None, str]:
    name, equals, text = word[2:].partition("=")
    if not name or name.startswith("-"):
        raise ValueError(f"bad flag syntax: {word}")
    if (flag := _KNOWN.get(name.replace("_", "-"))) is None:
        meant = closest(name, [*_KNOWN, *own])
        raise ValueError(f"unknown flag: --{name}" + (f"; did you mean --{meant}?" if meant else ""))
    return flag, text if equals else None, f"--{name}"


def _short(word: str) -> tuple[Flag, str | None, str]:
    letter = word[1]
    text = word[2:]
    flag = _HELP if letter == "h" else next((flag for flag in FLAGS.values() if flag.short == letter), None)
    if flag is None:
        raise ValueError(f"unknown shorthand flag: '{letter}' in {word}")
    if flag is _HELP:
        return flag, None, word
    return flag, text.removeprefix("=") if text else None, f"'{letter}' in {word}"


_EMPTY = frozenset({"", "false", "0", "[]"})  # defaults that the help leaves out
_HELP = Flag("help", BOOL, "this text", short="h")
_KNOWN = {**FLAGS, _HELP.name: _HELP}


def _help(program: str) -> str:
    """Format the help text. Only this uses argparse, which cannot parse as pflag does."""
    parser = argparse.ArgumentParser(
        prog=program,
        usage=f"{program} [flags]\nexample: {program} --config scheduler.yaml",
        allow_abbrev=False,
        add_help=False,
    )
    defaults = _shown(RunOptions())
    for title, flags in {**GROUPS, "Other": (_HELP,)}.items():
        group = parser.add_argument_group(f"{title} flags")
        for flag in flags:
            value = defaults.get(flag.name, "")
            default = "" if value in _EMPTY else f" (default {value})"
            group.add_argument(
                *([f"-{flag.short}"] if flag.short else []),
                f"--{flag.name}",
                metavar=flag.kind.word,
                nargs=None if flag.kind.bare is None else "?",
                help=(flag.help + default).replace("%", "%%"),
            )
    return parser.format_help()


def _version_text(version: str) -> str:
    """The output of ``--version``. It starts like kube-scheduler's, because scripts read it."""
    release = DEFAULT.reference
    if version == "true":
        names = (row.reference for row in ROWS if row is not DEFAULT)
        return f"Kubernetes {release} (Berth {__version__}); also {', '.join(names)}"
    major, minor = DEFAULT.minor.split(".")
    return f'version.Info{{Major:"{major}", Minor:"{minor}", GitVersion:"{release}", Berth:"{__version__}"}}'
