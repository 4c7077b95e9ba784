"""The commands and their flags, from the parsers. Flags that several commands share are listed once."""

import re
from argparse import SUPPRESS, Action, ArgumentParser, _SubParsersAction
from collections.abc import Callable, Iterator

from berth.cli.flags.flag_parser import short_usage
from berth.cli.flags.flag_table import FLAGS, GROUPS, Flag
from berth.cli.flags.leader_flags import add_leader_options
from berth.cli.flags.parsers.config import config_parser
from berth.cli.flags.parsers.demo import demo_parser
from berth.cli.flags.parsers.dump import dump_parser
from berth.cli.flags.parsers.example import example_parser
from berth.cli.flags.parsers.explain import explain_parser
from berth.cli.flags.parsers.jobs import jobs_parser
from berth.cli.flags.parsers.move import move_parser
from berth.cli.flags.parsers.operator import operator_parser
from berth.cli.flags.parsers.plugin import plugin_parser
from berth.cli.flags.parsers.queues import queues_parser
from berth.cli.flags.parsers.release_holds import release_holds_parser
from berth.cli.flags.parsers.replay import replay_parser
from berth.cli.flags.parsers.sandbox import sandbox_parser
from berth.cli.flags.parsers.shadow import shadow_parser
from berth.cli.flags.parsers.simulate import simulate_parser
from berth.cli.flags.parsers.size import size_parser
from berth.cli.flags.parsers.ui import ui_parser
from berth.cli.flags.scheduler_flags import parse_flags
from berth.cli.flags.shared_flags import (
    add_cluster_options,
    add_remedy_options,
    add_scheduler_options,
    add_world_options,
)

PARSERS = {
    "explain": explain_parser,
    "jobs": jobs_parser,
    "queues": queues_parser,
    "simulate": simulate_parser,
    "size": size_parser,
    "move": move_parser,
    "release-holds": release_holds_parser,
    "ui": ui_parser,
    "dump": dump_parser,
    "replay": replay_parser,
    "shadow": shadow_parser,
    "config": config_parser,
    "plugin": plugin_parser,
    "operator": operator_parser,
    "example": example_parser,
    "demo": demo_parser,
    "sandbox": sandbox_parser,
}
OTHER_TEXTS = {
    "--price": "change the [price](../troubleshooting/pending.md#choose-a-remedy) of a change; `--help` lists them"
}
"""Flags whose help is too long for the manual."""
NO_DEFAULTS = ("", "[]")
"""Values of flags that are not set."""
DESCRIBED_GROUPS = ("Misc", "Feature gates and versions", "Berth")
"""The groups of the scheduler's flags that the guides use. The others are only named."""
NO_EFFECT = re.compile(r"no effect|without effect")


def _flags(parser: ArgumentParser) -> dict[str, Action]:
    """By their lines in the manual, so that two flags of one name with different meanings stay apart."""
    shown = (action for action in parser._actions if action.help != SUPPRESS)
    return {_line(action): action for action in shown if action.option_strings and action.dest != "help"}


def _added_by(add: Callable[[ArgumentParser], object]) -> dict[str, Action]:
    parser = ArgumentParser()
    add(parser)
    return _flags(parser)


def _name(action: Action) -> str:
    return f"`{'/'.join(action.option_strings)}`"


def _line(action: Action) -> str:
    value = action.metavar or "|".join(action.choices or ()) or action.dest.upper()
    value = {0: "", "?": f" [{value}]"}.get(action.nargs, f" {value}")
    text = OTHER_TEXTS.get(action.option_strings[0]) or (action.help or "") % vars(action)
    return f"- `{'/'.join(action.option_strings)}{value}`: {text}"


def _shared() -> dict[str, dict[str, Action]]:
    groups = {
        "cluster": _added_by(add_cluster_options),
        "leader": _added_by(add_leader_options),
        "scheduler": _added_by(add_scheduler_options),
    }
    known = {line for group in groups.values() for line in group}
    groups["source"] = {line: it for line, it in _added_by(add_world_options).items() if line not in known}
    return {**groups, "remedy": _added_by(add_remedy_options)}


def _usage(parser: ArgumentParser) -> str:
    return short_usage(parser).removesuffix(" [flags]")


def _command(parser: ArgumentParser) -> Iterator[str]:
    flags = _flags(parser)
    groups = {name: group for name, group in _shared().items() if group.keys() <= flags.keys()}
    shared = f" Shared flags: {', '.join(f'[{name}](#{name}-flags)' for name in groups)}." if groups else ""
    yield f"`{_usage(parser)}`\n\n{parser.description}{shared}"
    if own := [flag for line, flag in flags.items() if not any(line in group for group in groups.values())]:
        yield f"Flags: {', '.join(map(_name, own))}."


def _subcommands(commands: _SubParsersAction) -> Iterator[str]:
    for choice in commands._choices_actions:
        parser = commands.choices[choice.dest]
        flags = _flags(parser)
        of_run = {line: f"`{it.option_strings[0]}`" for line, it in flags.items() if it.option_strings[0][2:] in FLAGS}
        as_for_run = f". Flags shared with `run`: {', '.join(of_run.values())}" if of_run else ""
        yield f"- `{_usage(parser)}`: {choice.help}{as_for_run}"
        yield from (f"    {line}" for line in flags if line not in of_run)


def commands() -> str:
    """A section for each command that has a parser of its own."""
    parts = []
    for name, make in PARSERS.items():
        parser = make()
        nested = [each for each in parser._actions if isinstance(each, _SubParsersAction)]
        parts += [f"## berth {name}", *(["\n".join(_subcommands(*nested))] if nested else _command(parser))]
    return "\n\n".join(parts)


def shared_flags() -> str:
    """The flags of kubectl are only named."""
    parts = []
    for name, group in _shared().items():
        text = "\n".join(group)
        if name == "cluster":
            names = ("/".join(word for word in each.option_strings if "=" not in word) for each in group.values())
            text = f"These flags work as in kubectl: {', '.join(f'`{each}`' for each in names if each)}."
        parts.append(f"### {name.capitalize()} flags\n\n{text}")
    return "\n\n".join(parts)


def run_flags() -> str:
    """The scheduler's flags by group, each with its default or its type."""
    defaults = parse_flags(()).shown
    described = []
    named = []
    for title, group in GROUPS.items():
        flags = {_with_value(it, defaults[it.name]): it.help for it in group if not NO_EFFECT.search(it.help)}
        if title in DESCRIBED_GROUPS:
            described.append(f"### {title}\n\n" + "\n".join(f"- {flag}: {text}" for flag, text in flags.items()))
        else:
            named.append(f"- **{title}:** {', '.join(flags)}")
    idle = (f"`--{flag.name}`" for flag in FLAGS.values() if NO_EFFECT.search(flag.help))
    upstream = "### As in kube-scheduler\n\n" + "\n".join(named)
    return "\n\n".join((*described, upstream, f"### Accepted without effect\n\n{', '.join(idle)}"))


def _with_value(flag: Flag, default: str) -> str:
    short = f"-{flag.short}/" if flag.short else ""
    value = f"<{flag.kind.word}>" if default in NO_DEFAULTS else default.strip("[]")
    return f"`{short}--{flag.name}={value}`"


PARTS = (commands, shared_flags, run_flags)
