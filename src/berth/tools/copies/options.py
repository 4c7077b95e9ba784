"""Holds the options for a command's copy of a cluster. This module must not import the scheduler core."""

from collections.abc import Callable, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.core.config.options import RunOptions
from berth.simulated.worlds.input_limits import InputLimits
from berth.tools.sources.connection import Connection
from berth.tools.sources.leader_choice import LeaderChoice

LIVE: Final = "live"
DEFAULT_CONFIG: Final = "default"

_RULE_FLAGS: Final = frozenset({"emulated-version", "feature-gates", "held-room"})


class Rules(msgspec.Struct, frozen=True):
    """The configuration files that the user has named, and the flags of the scheduler, such as ``--feature-gates``."""

    config_files: tuple[str, ...]
    flags: RunOptions

    @property
    def are_given(self) -> bool:
        """True if the user asks for other rules than those of the source or the leader."""
        return bool(self.config_files or self.flags.explicit & _RULE_FLAGS)

    @property
    def last_file(self) -> str:
        return self.config_files[-1] if self.config_files else ""

    def run_options(self, file: str = "") -> RunOptions:
        return self.flags if file in ("", DEFAULT_CONFIG) else replace(self.flags, config=file)


class CopyOptions(msgspec.Struct, frozen=True):
    """Where the objects and the rules of a copy come from.

    Attributes:
        sources: files, folders, ``-``, ``example`` and ``live``.
        at: a time in a recording, as the user has typed it.
        seed: replaces the seed of the sources.
        parse_flags: reads arguments as `berth run` does, such as those in Berth's Deployment. Raises `InputError`.
    """

    sources: tuple[str, ...]
    connection: Connection
    leader: LeaderChoice
    rules: Rules
    limits: InputLimits
    at: str
    seed: int | None
    parse_flags: Callable[[Sequence[str]], RunOptions]

    @property
    def is_about_leader(self) -> bool:
        """True if the command is about the live cluster at present, with the rules of the running leader."""
        is_what_if = self.rules.are_given or self.at or self.seed is not None
        return self.sources == (LIVE,) and not is_what_if

    @property
    def may_ask_leader(self) -> bool:
        return self.is_about_leader and not self.leader.is_off

    def for_scheduler(self, name: str) -> CopyOptions:
        """Return the options with the leader that serves the profile *name*."""
        return replace(self, leader=replace(self.leader, scheduler_name=name))
