"""Takes plugins out of a configuration, if their code is missing, or needs the names that a dump hides."""

from collections.abc import Collection, Iterator
from typing import Final

from berth.api.json_objects import JsonObject, items, section

# A profile is invalid without a plugin at each of these extension points.
_REQUIRED_DEFAULTS: Final = {
    "queueSort": {"enabled": [{"name": "PrioritySort"}], "disabled": [{"name": "*"}]},
    "bind": {"enabled": [{"name": "DefaultBinder"}], "disabled": [{"name": "*"}]},
}


def configs_without(config: JsonObject, names: Collection[str]) -> Iterator[JsonObject]:
    """Yield variants of *config* without the plugins *names*. The caller uses the first valid one.

    A configuration does not say which extension points a plugin implements. So the second variant assumes that one of
    the plugins has sorted the queue or bound the pods, and restores the default plugins for both.
    """
    profiles = [_without(profile or {}, names) for profile in items(config, "profiles")]
    yield {**config, "profiles": profiles}
    yield {**config, "profiles": [{**each, "plugins": each["plugins"] | _REQUIRED_DEFAULTS} for each in profiles]}


def _without(profile: JsonObject, names: Collection[str]) -> JsonObject:
    def others(parent: JsonObject, key: str) -> list[JsonObject]:
        return [entry for entry in items(parent, key) if (entry or {}).get("name") not in names]

    points = {point: lists or {} for point, lists in section(profile, "plugins").items()}  # a file may have nulls
    plugins = {point: {**lists, "enabled": others(lists, "enabled")} for point, lists in points.items()}
    return {**profile, "plugins": plugins, "pluginConfig": others(profile, "pluginConfig")}
