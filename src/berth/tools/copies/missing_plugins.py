"""Adapts the leader's configuration for a command that cannot load some of the leader's plugins.

An administrator rarely has the files of users' plugins at hand. The rest of the configuration, such as profiles, queues
and gangs, still applies to a copy of the cluster.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from berth.core.config.load import ConfigFile
from berth.core.config.options import RunOptions
from berth.core.registry import IN_TREE
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.configs.config_loading import load_config
from berth.tools.explain.formatting import listed, plural
from berth.tools.records.config_variants import configs_without


def without_missing_plugins(leader: Snapshot, options: RunOptions) -> Iterator[Snapshot]:
    """Yield variants of *leader* without the plugins that *options* do not load. The caller uses the first valid one.

    Raises:
        ConfigError: a plugin was found, but cannot be imported.
    """
    file = ConfigFile(f"the configuration of {leader.origin}", leader.config or {})
    missing = file.enabled_names().difference(IN_TREE, load_config(options, file).user_plugins)
    if not missing:
        return
    names = f"{plural(len(missing), 'plugin')} {listed(sorted(missing))}"
    note = f"The copy of the cluster ignores the leader's {names}. Use --plugin-dir to load plugins."
    leader = replace(leader, origin=f"{leader.origin} without its {names}", notes=(*leader.notes, note))
    yield from (replace(leader, config=each) for each in configs_without(file.document, missing))
