"""Creates, changes and deletes pods and nodes at a steady rate."""

from collections import deque
from typing import Final

from hack.suites.chaos.stage import Stage, path_of_node
from hack.suites.chaos.workload import some_nodes, some_pods
from testkit.live.scene import path_of
from testkit.servers.client import PODS, ApiError

ALIVE: Final = 150
"""So many pods there are at a time."""

# steps
_NODE_EVERY = 40
_LABEL_EVERY = 5


class Churn:
    """The steps of the churn. Random choices come from the stage."""

    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self._alive: deque[str] = deque()
        self._nodes = some_nodes(15)
        self._step = 0

    def begin(self) -> None:
        self._stage.create_with_retry(self._nodes)

    def step(self) -> None:
        """Create a pod, and delete the oldest. Sometimes also change a pod, or recreate a node."""
        self._step += 1
        pod = self._stage.chance.choice(some_pods(self._stage.chance, f"soak-{self._step}", 9, relying=False))
        self._stage.create_with_retry([pod])
        self._stage.created.clear()  # the list would grow for hours
        self._alive.append(pod["metadata"]["name"])
        if len(self._alive) > ALIVE:
            self._stage.delete(path_of(self._alive.popleft()))
        if self._step % _LABEL_EVERY == 0:
            self._relabel(self._stage.chance.choice(self._alive))
        if self._step % _NODE_EVERY == 0:
            node = self._stage.chance.choice(self._nodes)
            self._stage.delete(path_of_node(node["metadata"]["name"]))
            self._stage.create_with_retry([node])

    def _relabel(self, name: str) -> None:
        try:
            self._stage.api.patch(f"{PODS}/{name}", {"metadata": {"labels": {"step": str(self._step)}}})
        except ApiError as refused:
            if refused.reason != "NotFound":
                raise
