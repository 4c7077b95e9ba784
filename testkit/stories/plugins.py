"""Users' plugins for the health of nodes, the order of jobs and the choice of victims."""

from typing import Final

from testkit.stories.story import NodeHealth

from berth.api.json_objects import JsonObject
from berth.v1 import Plugin

FRAGILE_LABEL: Final = "example.com/fragile"  # pods with it stay off degraded nodes
KEY_ANNOTATION: Final = "example.com/sort-key"


class ByAnnotation(Plugin):
    def sort_key(self, pod, queued_s):
        return -(pod.spec.priority or 0), int(pod.metadata.annotations.get(KEY_ANNOTATION, 0)), queued_s


class SparesNothing(Plugin):
    def protect(self, _pod, _priority_class_name):
        return None


class HealthMonitor:
    """A source of data outside the cluster, with the class of the *plugin* that follows it."""

    def __init__(self) -> None:
        states: dict[str, str] = {}
        followers: list[Plugin] = []

        class Health(Plugin):
            """Reads the pod only for degraded nodes, so two pods may look equal until a node's state changes."""

            looks_at = "node"

            def __init__(self):
                followers.append(self)

            def filter(self, pod, node):
                state = states.get(node.metadata.name)
                is_refused = state == "broken" or (state == "degraded" and FRAGILE_LABEL in pod.metadata.labels)
                return f"node(s) were {state}" if is_refused else None

        self.plugin = Health
        self._states = states
        self._followers = followers

    def report(self, step: NodeHealth) -> None:
        self._states[step.name] = step.state
        for plugin in self._followers:
            plugin.changed()

    def manifest(self) -> JsonObject:
        """The truth for the judge, in an object that Berth does not watch."""
        states = dict(self._states)
        return {"apiVersion": "example.com/v1", "kind": "HealthReport", "metadata": {"name": "nodes"}, "states": states}
