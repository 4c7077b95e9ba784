"""Adapts the leader's configuration for a command that cannot load some of the leader's plugins.

An administrator rarely has the files of users' plugins at hand. The rest of the configuration, such as profiles, queues
and gangs, still applies to a copy of the cluster.
"""

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from berth.core.config.load import ConfigFile
from berth.core.config.options import RunOptions
from berth.core.registry import IN_TREE
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.configs.config_loading import load_config
from berth.tools.configs.installed_plugins import installed
from berth.tools.explain.formatting import listed, plural
from berth.tools.records.config_variants import configs_without


def without_missing_plugins(leader: Snapshot, options: RunOptions) -> Iterator[Snapshot]:
    """Yield variants of *leader* without the plugins that *options* do not load. The caller uses the first valid one.

    Raises:
        ConfigError: a plugin was found, but cannot be imported.
    """
    file = ConfigFile(f"the configuration of {leader.origin}", leader.config or {})
    if missing := file.enabled_names().difference(IN_TREE, load_config(options, file).user_plugins):
        yield from without_plugins(leader, missing)


def plugins_not_at_hand(file: ConfigFile, options: RunOptions) -> set[str]:
    """Return the plugins of *file* that neither come with Berth, nor are loaded by the user's flags in *options*.

    A package that is merely installed does not count, so the file cannot make this command import one.
    """
    bundled = (name for name, points in installed().items() if not any(each.dist for each in points))
    return file.enabled_names().difference(IN_TREE, bundled, load_config(options).user_plugins)


def without_plugins(leader: Snapshot, missing: Collection[str]) -> Iterator[Snapshot]:
    """Yield variants of *leader* without the plugins *missing*, each with a note. See `configs_without`."""
    names = f"{plural(len(missing), 'plugin')} {listed(sorted(missing))}"
    note = f"The copy of the cluster ignores the leader's {names}. Use --plugin-dir to load plugins."
    leader = replace(leader, origin=f"{leader.origin} without its {names}", notes=(*leader.notes, note))
    yield from (replace(leader, config=each) for each in configs_without(leader.config or {}, missing))
