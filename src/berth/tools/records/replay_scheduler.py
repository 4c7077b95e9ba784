"""Rebuilds a scheduler from one recording file, so that its decisions can be rerun."""

import time
from typing import Any

from msgspec.structs import replace

from berth.core.config.effective import EffectiveConfig
from berth.core.config.encode import encode_config
from berth.core.config.redaction import redacted
from berth.core.messages.metrics_observer import Observer
from berth.core.registry import IN_TREE
from berth.core.scheduler import ReplayedCycle, Scheduler, SchedulerSettings
from berth.tools.records.lines import DecisionLine, Header, Line, ManifestLine, time_of

# A replay needs time limits, because another configuration may start an endless search. They are extended by this
# factor, because this computer may be slower than the one that made the recording.
_TIME_FACTOR = 10


class ReplayScheduler:
    """A scheduler whose state comes from the lines of a recording instead of an API server.

    It receives no timer event (`Tick`), so it issues no API writes, and starts no plugin's background `run`.

    Raises:
        ConfigError: a profile cannot be built.
    """

    def __init__(self, header: Header, effective: EffectiveConfig) -> None:
        observer = Observer()
        observer.stopwatch = lambda: time.process_time() / _TIME_FACTOR
        self.scheduler = Scheduler(
            effective.config,
            effective.features,
            SchedulerSettings(seed=header.seed),
            registry={**IN_TREE, **effective.user_plugins},
            observer=observer,
        )
        self._now_s = header.t
        self._has_same_extenders = _urls(header.config) == _urls(redacted(encode_config(effective.config)))

    def apply(self, line: Line) -> None:
        """Apply a recorded line to the scheduler's state. Exceptions of `Scheduler.restore` propagate."""
        if not isinstance(line, Header | ManifestLine):
            self._now_s = max(self._now_s, time_of(line))
            self.scheduler.restore(line, self._now_s)

    def repeat(self, line: DecisionLine) -> ReplayedCycle:
        """Rerun the scheduling cycle of a recorded decision with the same inputs. Raises `NotReplayableError`."""
        self._now_s = max(self._now_s, line.t)
        return self.scheduler.repeat(line if self._has_same_extenders else replace(line, extenders=None), self._now_s)


def _urls(config: dict[str, Any]) -> list[object]:
    """Return the fields that identify the extenders of a configuration.

    A replay reuses the recorded extender responses only if these fields are unchanged.
    """
    fields = "urlPrefix", "ignorable", "managedResources"
    return [each.get(field) for each in config.get("extenders", ()) for field in fields]
