"""Notices that the cluster has got another version of Kubernetes, and loads the configuration for that version.

While a control plane is upgraded, its API servers differ, and a scheduler must not be newer than the oldest of them. A
connection stays with one server, so a newer version counts only if many new connections all report it:

    followed   own connection   new connections      result
    1.35       1.36             1.36, 1.36, 1.35     stays at 1.35
    1.35       1.36             1.36, all of them    follows 1.36
    1.36       1.35                                  follows 1.35

A large step of the machine's clock leads to the same restart.
"""

import logging
from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

import msgspec

from berth.api.log_record import V3
from berth.core.config.effective import ConfigLoader, EffectiveConfig
from berth.core.config.field_errors import ConfigError
from berth.core.config.options import RunOptions
from berth.core.config.releases import numbers_of
from berth.core.config.versions import VersionRow, resolve_version
from berth.kube.clock import Clock
from berth.kube.discovery import ServerVersion, server_version
from berth.kube.errors import KubeError
from berth.kube.session import Api
from berth.process.runtime.clock_steps import StepHistory
from berth.process.runtime.process import Process
from berth.process.runtime.reload import as_config_error, in_thread
from berth.tools.configs.config_files import ConfigFiles
from berth.tools.configs.config_loading import check_buildable, check_extenders, load_config

_LOG = logging.getLogger(__name__)

POLL_S: Final = 10.0  # for the clock, and for the version after an outage
_POLLS_PER_REQUEST: Final = 3  # an upgrade takes minutes, and an idle scheduler should be quiet
SAMPLES: Final = 30  # new connections; they miss one old API server of three once in 190,000 times


class NextStart(NamedTuple):
    """The version of the cluster for a restart, a configuration that is valid for it, and words for the log."""

    version: ServerVersion
    loader: ConfigLoader
    purpose: str


class UpgradeWatch(msgspec.Struct, kw_only=True):
    """Polls the API server's version and the machine's clock for one running `Process`.

    Attributes:
        version: the cluster's version, as last confirmed.
        row: the rules of the process.
        ask_again: asks for the version on a new connection.
    """

    options: RunOptions
    version: ServerVersion
    row: VersionRow
    loader: ConfigLoader
    files: ConfigFiles
    process: Process
    session: Api
    ask_again: Callable[[], Awaitable[ServerVersion]]
    clock: Clock
    clock_steps: StepHistory

    async def next_start(self) -> NextStart:
        """Wait until the cluster needs other rules or the clock was set, and flags and configuration are valid."""
        refused = None
        polls = 0
        while True:
            outages = self.session.outages
            await self.clock.sleep(POLL_S)
            polls += 1
            if polls % _POLLS_PER_REQUEST == 0 or outages != self.session.outages:
                await self._poll()
            self.process.steady_clock.check(self.clock_steps)
            row, _ = resolve_version(self.options.emulated_version, self.version.release)
            attempt = (row.reference, self.files.digest)
            is_due = self.process.steady_clock.needs_restart or not _same_rules(row, self.row)
            if not is_due or attempt == refused:
                continue
            try:
                loader = await in_thread(self._load)
            except ConfigError as error:
                refused = attempt
                self._refuse(row, error)
            else:
                return NextStart(self.version, loader, self._purpose(row))

    def _purpose(self, row: VersionRow) -> str:
        changes = []
        if not _same_rules(row, self.row):
            changes.append(f"the rules for the API server's version {self.version.release}")
        if self.process.steady_clock.needs_restart:
            changes.append("the new time of the machine's clock")
        return f"with {' and '.join(changes)}"

    async def _poll(self) -> None:
        try:
            found = await self._oldest_version()
        except KubeError as fault:  # the informers warn about an API server that does not answer
            _LOG.log(V3, "the API server's version is not known: %s", fault)
            return
        if found.release == self.version.release:
            return
        _LOG.info("the API server's version has changed from %s to %s", self.version.release, found.release)
        self.version = found
        self.process.version_changed(found.release)
        if warning := resolve_version(self.options.emulated_version, found.release)[1]:
            _LOG.warning("%s", warning)

    async def _oldest_version(self) -> ServerVersion:
        oldest = await server_version(self.session)
        for _ in range(SAMPLES):
            if _order(oldest) <= _order(self.version):
                break
            oldest = min(oldest, await self.ask_again(), key=_order)
        return oldest

    def _load(self) -> ConfigLoader:
        """Load the files as a start would, because the new version may accept a file that the old one has rejected."""
        try:
            loader = load_config(self.options) if self.files.can_change else self.loader
            _check(loader, loader.for_server(self.version.release))
        except BaseException as error:  # noqa: BLE001 - an import may raise anything
            raise as_config_error(error) from None
        return loader

    def _refuse(self, row: VersionRow, error: ConfigError) -> None:
        if _same_rules(row, self.row):
            message = "keeping the old time, because a restart would fail on the configuration"
        else:
            message = f"still deciding as Kubernetes {self.row.minor}, because {row.minor} refuses the configuration"
        for line in str(error).splitlines():
            _LOG.error("%s: %s", message, line)
        if self.process.leadership.is_leader():
            self.process.leadership.record("Warning", "ConfigRefused", f"{message}: {error}")


def _check(loader: ConfigLoader, effective: EffectiveConfig) -> None:
    check_extenders(loader, effective)
    try:
        check_buildable(effective)
    except ConfigError as error:
        raise loader.locate(error) from error


def _same_rules(one: VersionRow, other: VersionRow) -> bool:
    return one.minor == other.minor and one.behaviours == other.behaviours


def _order(version: ServerVersion) -> tuple[int, ...]:
    return numbers_of(version.release)
