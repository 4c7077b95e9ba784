"""A scene whose scheduler outlives the test.

Watches of different kinds have no common order, and each one reopens every half minute. A running scheduler can
therefore see a pod before a node that was created earlier. This scene waits for the nodes, so that tests need not.
"""

import re
from pathlib import Path

from testkit.live.scene import Scene
from testkit.servers.client import NODES
from testkit.servers.clusters import Cluster
from testkit.servers.scheduler import SchedulerProcess

from berth.api.json_objects import JsonObject

LOG_NODES = "-v=2"  # the scheduler needs this flag, because the scene reads its log
_NODE_EVENT = re.compile(r'"(Added node to|Removed node from) NodeTree" node="([^"]+)"')


class ServedScene(Scene):
    def __init__(self, cluster: Cluster, folder: Path, scheduler: SchedulerProcess) -> None:
        super().__init__(cluster, folder)
        self.watch_over(scheduler)
        self._resident = scheduler
        self._has_new_nodes = False

    def create(self, *objects: JsonObject) -> list[JsonObject]:
        created = []
        for each in objects:
            if each["kind"] == "Pod" and self._has_new_nodes:
                self.wait_for_nodes()
            created.append(self.api.create(each))
            self._has_new_nodes |= each["kind"] == "Node"
        return created

    def wait_for_nodes(self) -> None:
        """Wait until the scheduler's cache has exactly the nodes of the API server."""
        stored = {node["metadata"]["name"] for node in self.api.items(NODES)}
        self.until(f"the scheduler has the {len(stored)} nodes of the cluster", lambda: self._cached_nodes() == stored)
        self._has_new_nodes = False

    def _cached_nodes(self) -> set[str]:
        last_events = {node: event for event, node in _NODE_EVENT.findall(self._resident.log_text())}
        return {node for node, event in last_events.items() if event.startswith("Added")}
