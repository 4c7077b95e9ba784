"""The parser of all commands that do not take kube-scheduler's flags."""

import re
from argparse import ArgumentParser, HelpFormatter
from collections.abc import Iterator
from typing import Any, Final, NoReturn

from berth.core.config.field_errors import closest

CONNECTION: Final = "the cluster, as for kubectl"  # the title of a group of flags

# argparse reports the rejected argument only in its error message.
_UNKNOWN_FLAGS: Final = "unrecognized arguments: "
_UNKNOWN_CHOICE: Final = re.compile(r"invalid choice: '(.*)' \(choose from (.*)\)")


class FlagParser(ArgumentParser):
    """Suggests the right word for a mistyped flag, subcommand or choice.

    Its help begins with one line of usage, and the arguments of an *example*. It ends with kubectl's flags.
    """

    def __init__(self, *, example: str = "", **settings: Any) -> None:
        super().__init__(**{"formatter_class": _TableFormatter, **settings})
        self._example = example

    def format_usage(self) -> str:
        return f"usage: {short_usage(self)}\n"

    def format_help(self) -> str:
        self._action_groups.sort(key=lambda group: group.title == CONNECTION)
        example = f"example: {self.prog} {self._example}\n" if self._example else ""
        return f"{self.format_usage()}{example}\n" + super().format_help().partition("\n\n")[2]

    def error(self, message: str) -> NoReturn:
        meant = next(filter(None, self._suggestions(message)), "")
        super().error(f"{message}; did you mean {meant}?" if meant else message)

    def _suggestions(self, message: str) -> Iterator[str]:
        if message.startswith(_UNKNOWN_FLAGS):
            flags = {flag.lstrip("-"): flag for flag in _long_flags(self)}
            for word in re.findall(r" (-[\w-]+)", message):
                if word not in flags.values():  # else it belongs to another subcommand
                    yield flags.get(closest(word.lstrip("-"), flags), "")
        elif found := _UNKNOWN_CHOICE.search(message):
            yield closest(found[1], found[2].replace("'", "").split(", "))


class _TableFormatter(HelpFormatter):
    """Keeps the lines of a text that has several."""

    def _fill_text(self, text: str, width: int, indent: str) -> str:
        return text if "\n" in text else super()._fill_text(text, width, indent)


def short_usage(parser: ArgumentParser) -> str:
    """Return the parser's explicit usage line, or else build one from its positional arguments."""
    if parser.usage:
        return parser.usage.strip() % {"prog": parser.prog}
    forms: dict[object, str] = {"?": "[{}]", "*": "[{}...]"}
    words = (each for each in parser._actions if not each.option_strings)  # noqa: SLF001 - argparse has no public list
    return " ".join(
        (parser.prog, *(forms.get(it.nargs, "{}").format(it.metavar or it.dest.upper()) for it in words), "[flags]")
    )


def _long_flags(parser: ArgumentParser) -> Iterator[str]:
    for action in parser._actions:  # noqa: SLF001 - argparse has no public list
        yield from (flag for flag in action.option_strings if flag.startswith("--"))
        if isinstance(action.choices, dict):
            subcommands = (choice for choice in action.choices.values() if isinstance(choice, ArgumentParser))
            yield from (flag for subcommand in subcommands for flag in _long_flags(subcommand))
