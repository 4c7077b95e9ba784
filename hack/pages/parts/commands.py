"""The commands, from their parsers. The manual leaves most flags to ``--help``."""

import re
from argparse import ArgumentParser, _SubParsersAction

from berth.cli.flags.flag_parser import short_usage
from berth.cli.flags.flag_table import FLAGS, GROUPS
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
from berth.cli.main import COMMANDS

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
NO_EFFECT = re.compile(r"no effect|without effect")


def _usage(parser: ArgumentParser) -> str:
    return short_usage(parser).removesuffix(" [flags]")


def commands() -> str:
    """The usage and purpose of each command that has a parser of its own, or of its subcommands."""
    lines = []
    for name, make in PARSERS.items():
        parser = make()
        nested = [each for each in parser._actions if isinstance(each, _SubParsersAction)]
        purposes = [(each.choices[choice.dest], choice.help) for each in nested for choice in each._choices_actions]
        lines += [f"- `{_usage(each)}`: {text}" for each, text in purposes or [(parser, COMMANDS[name])]]
    return "\n".join(lines)


def leader_flags() -> str:
    """The flags that say where a command looks for the leader."""
    parser = ArgumentParser(add_help=False)
    add_leader_options(parser)
    usages = {f"{each.option_strings[0]} {each.metavar or ''}".strip(): each.help for each in parser._actions}
    return "\n".join(f"- `{usage}`: {text}" for usage, text in usages.items())


def run_flags() -> str:
    """The scheduler's flags that kube-scheduler lacks, and those of kube-scheduler that Berth ignores."""
    own = ", ".join(f"`--{flag.name}`" for flag in GROUPS["Berth"])
    idle = ", ".join(f"`--{flag.name}`" for flag in FLAGS.values() if NO_EFFECT.search(flag.help))
    return f"### Berth\n\nkube-scheduler lacks these flags: {own}.\n\n### Accepted without effect\n\n{idle}"


PARTS = (commands, leader_flags, run_flags)
