"""Loads a configuration as `berth run` does, but runs nothing."""

from typing import NamedTuple

from berth.core.config.effective import ConfigLoader, EffectiveConfig
from berth.core.config.field_errors import ConfigError
from berth.core.scheduler import Scheduler
from berth.tools.configs.config_loading import check_extenders, registry_of
from berth.tools.configs.config_warnings import config_warnings


class CheckedConfig(NamedTuple):
    """A valid configuration, an idle scheduler with its profiles, and a line for each warning."""

    effective: EffectiveConfig
    scheduler: Scheduler
    warnings: list[str]


def check_config(loader: ConfigLoader, server_version: str | None = None) -> CheckedConfig:
    """Load and validate a configuration, and build its profiles. Raises `ConfigError`, with the errors' locations."""
    effective = loader.for_server(server_version)
    check_extenders(loader, effective)
    try:
        scheduler = Scheduler(effective.config, effective.features, registry=registry_of(effective))
    except ConfigError as error:
        raise loader.locate(error) from error
    warnings = [f"warning: {line}" for line in effective.warnings]
    warnings += config_warnings(loader, effective.config, scheduler.profiles)
    return CheckedConfig(effective, scheduler, warnings)
