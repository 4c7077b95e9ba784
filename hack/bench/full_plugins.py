"""The users' plugins of ``hack.bench.full``. Health decides like a cordon, and SparesNothing like no plugin."""

from collections.abc import Collection

from hack.bench.full_jobs import CLOSED_NODE
from testkit.operators.stage import guide_config

from berth.api.json_objects import JsonObject
from berth.v1 import Node, Plugin, Pod, timer


class Health(Plugin):
    looks_at = "node"
    closed = frozenset[str]()

    @timer(5)
    def fetch(self) -> None:
        self.closed = frozenset({CLOSED_NODE})

    def filter(self, _pod: Pod, node: Node) -> str | None:
        return "node(s) were unhealthy" if node.metadata.name in self.closed else None


class SparesNothing(Plugin):
    def protect(self, _pod: Pod, _priority_class_name: str) -> None:
        return None


def config_with(plugins: Collection[type[Plugin]]) -> JsonObject:
    """Return the guide's configuration. No gang is interrupted here, and 0.6.0 would refuse the setting for that."""
    config = guide_config()
    for plugin in config["profiles"][0]["pluginConfig"]:
        plugin["args"].pop("interruptedGangsPreempt", None)
    points = config["profiles"][0]["plugins"]["multiPoint"]
    points["enabled"] += [{"name": plugin.__name__} for plugin in plugins]
    if SparesNothing in plugins:
        points["disabled"] = [{"name": "DefaultPreemption"}]
    return config
