"""Reloads the configuration and the mounted plugins, on the leader and on each standby.

A thread loads the files. The core builds the new profiles beside the old ones, and the informers list the kinds that
are new. Only then does the core swap. Until that moment, an error changes nothing.

This module sends the steps of that work, because a standby's core gets no `Tick`.
"""

import asyncio
import ctypes
import logging
import math
import sys
import threading
import traceback
from collections.abc import Callable
from concurrent.futures import Future
from typing import Final

import msgspec

from berth.core.config.comparison import needing_restart, reloadable
from berth.core.config.effective import ConfigLoader, EffectiveConfig
from berth.core.config.field_errors import ConfigError, other
from berth.core.config.options import RunOptions
from berth.core.messages.core_events import ConfigProposed, ConfigWithdrawn, Reconfigured
from berth.core.scheduler import Scheduler
from berth.kube.clock import Clock
from berth.process.metrics.config_metrics import ConfigMetrics
from berth.process.runtime.garbage_collection import collect_if_cheap
from berth.process.runtime.informers import Informers, NotListedError
from berth.process.runtime.leadership import Leadership
from berth.process.runtime.scheduler_loop import BURST_S, SchedulerLoop
from berth.tools.configs.config_files import ConfigFiles
from berth.tools.configs.config_loading import check_extenders, load_config, registry_of
from berth.tools.configs.config_warnings import config_warnings

_LOG = logging.getLogger(__name__)


LOAD_TIMEOUT_S: Final = 30.0  # enough to import large libraries; an import that hangs must not block later reloads
RETRY_S: Final = 30.0  # after a failed list, whose cause, such as a missing permission, needs a manual fix


class Reloader(msgspec.Struct, kw_only=True):
    """Reloads the configuration and the plugins whenever their files change, one reload at a time.

    Attributes:
        minor: the version of Kubernetes that the process follows.
        swapped: called when the core has the new configuration.
    """

    options: RunOptions
    minor: str
    files: ConfigFiles
    scheduler: Scheduler
    loop: SchedulerLoop
    informers: Informers
    leadership: Leadership
    metrics: ConfigMetrics
    clock: Clock
    swapped: Callable[[], None]

    async def run(self) -> None:
        """Reload now, and after each change, until cancelled."""
        while True:
            retry_at_s = math.inf
            try:
                await self._reload()
            except ConfigError as error:
                self._refuse(str(error))
            except NotListedError as error:  # a permission may be granted without a change of the files
                self._refuse(f"{error}; next attempt in {RETRY_S:g}s")
                retry_at_s = self.clock.monotonic() + RETRY_S
            await self.informers.stop_unused()
            await self.clock.sleep(BURST_S)  # so that the pauses of swap and collection do not add up
            collect_if_cheap()
            while not await self.files.poll() and self.clock.monotonic() < retry_at_s:
                await self.informers.stop_unused()  # bindings may have kept old plugins in use

    async def _reload(self) -> None:
        loaded = await in_thread(self._load)
        if loaded is None:
            return
        loader, effective = loaded
        left_out = needing_restart(self.scheduler.config, effective.config)
        try:
            await self._prepare(effective)
        except ConfigError as error:
            raise await asyncio.to_thread(loader.locate, error) from error
        await self.loop.reconfigure(Reconfigured())
        self.swapped()
        self.metrics.reloaded(self.files.digest, left_out)
        doubts = await asyncio.to_thread(config_warnings, loader, effective.config, self.scheduler.profiles)
        for line in (*effective.warnings, *doubts):
            _LOG.warning("%s", line)
        message = f"configuration reloaded: hash {self.files.digest}, profiles {', '.join(self.scheduler.profiles)}"
        if left_out:
            message += f"; these changes need a restart: {', '.join(left_out)}"
        _LOG.log(logging.WARNING if left_out else logging.INFO, "%s", message)
        self._record("Normal", "ConfigReloaded", "; ".join((message, *doubts)))

    def _load(self) -> tuple[ConfigLoader, EffectiveConfig] | None:
        """Load and check the configuration and the plugins.

        None if the files changed during the load, because old and new ones may then be mixed.
        """
        self.files.mark_read()
        try:
            loader = load_config(self.options)
            effective = loader.for_server(self.minor)
            check_extenders(loader, effective)
        except BaseException as error:  # noqa: BLE001 - an import may raise anything
            if self.files.have_changed():
                return None
            raise as_config_error(error) from None
        return None if self.files.have_changed() else (loader, effective)

    async def _prepare(self, effective: EffectiveConfig) -> None:
        config = reloadable(self.scheduler.config, effective.config)
        try:
            await self.loop.reconfigure(ConfigProposed(config, registry_of(effective)))
        except Exception as error:  # noqa: BLE001 - no file may end the running scheduler
            raise as_config_error(error) from None
        await self.informers.start_missing()

    def _refuse(self, reasons: str) -> None:
        self.loop.take(ConfigWithdrawn())
        self.metrics.refused()
        for line in reasons.splitlines():
            _LOG.error("configuration refused: %s", line)
        self._record("Warning", "ConfigRefused", f"configuration refused: {reasons}")

    def _record(self, event_type: str, reason: str, message: str) -> None:
        if self.leadership.is_leader():
            self.leadership.record(event_type, reason, message)


def as_config_error(error: BaseException) -> ConfigError:
    if isinstance(error, ConfigError):
        return ConfigError(error.faults)
    _LOG.error("the reload failed unexpectedly", exc_info=error)
    return ConfigError([other("", f"{type(error).__name__}: {error}")])


async def in_thread[T](load: Callable[[], T]) -> T:
    """Run *load* in a thread that cannot delay the end of the process: the import of a plugin may never return."""
    result: Future[T] = Future()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(load())
        except ConfigError as error:
            result.set_exception(ConfigError(error.faults))  # without the frames, which hold the rejected modules

    thread = threading.Thread(target=run, name="reload", daemon=True)
    thread.start()
    try:
        async with asyncio.timeout(LOAD_TIMEOUT_S):
            return await asyncio.wrap_future(result)
    except TimeoutError:
        fault = other(_place_of_import(thread), f"the files and their imports took more than {LOAD_TIMEOUT_S:g}s")
        # An endless loop would take half of the CPU time from now on. Python has no other way to end a thread.
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident or 0), ctypes.py_object(SystemExit))
        raise ConfigError([fault]) from None


def _place_of_import(thread: threading.Thread) -> str:
    """The file and line of the outermost module that *thread* is importing. Empty if it imports none."""
    frame = sys._current_frames().get(thread.ident or 0)  # noqa: SLF001 - documented, and the only way
    stack = traceback.walk_stack(frame) if frame else ()
    places = [f"{each.f_code.co_filename}:{line}" for each, line in stack if each.f_code.co_name == "<module>"]
    return places[-1] if places else ""
