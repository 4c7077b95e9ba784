"""Loads the configuration file together with the users' plugins."""

from collections.abc import Collection, Mapping
from functools import partial
from typing import Any

from berth.core.config.effective import ConfigLoader, EffectiveConfig
from berth.core.config.field_errors import ConfigError
from berth.core.config.load import ConfigFile
from berth.core.config.options import RunOptions
from berth.core.framework.profile import PluginRegistry
from berth.core.registry import IN_TREE
from berth.core.scheduler import Scheduler
from berth.tools.configs.extender_tls import check_certificates


def load_config(options: RunOptions, file: ConfigFile | None = None) -> ConfigLoader:
    """Read the configuration file and import the users' plugins.

    In a second call, unchanged plugins get equal factories.

    Raises:
        ConfigError: the file cannot be parsed, or a plugin cannot be loaded.
    """
    return ConfigLoader(options, IN_TREE, partial(_find_plugins, options), file)


def check_extenders(loader: ConfigLoader, effective: EffectiveConfig) -> None:
    """Check the certificates of all extenders.

    Raises `ConfigError`, with the places in the file, if one cannot be used.
    """
    try:
        check_certificates(effective.config.extenders)
    except ConfigError as error:
        raise loader.locate(error) from error


def check_buildable(effective: EffectiveConfig) -> None:
    """Check the configuration by building a scheduler.

    Raises:
        ConfigError: the configuration is invalid.
    """
    Scheduler(effective.config, effective.features, registry=registry_of(effective))


def registry_of(effective: EffectiveConfig) -> PluginRegistry:
    return {**IN_TREE, **effective.user_plugins}


def _find_plugins(options: RunOptions, wanted: Collection[str]) -> Mapping[str, Any]:
    if not (wanted or options.plugin or options.plugin_dir):
        return {}
    from berth.tools.configs.plugin_sources import find_plugins  # noqa: PLC0415 - most processes have no users' plugins

    return find_plugins(options, wanted)
