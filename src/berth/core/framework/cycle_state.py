"""`CycleState`: the typed values that plugins store during one attempt, and the plugins to skip.

Source: k8s pkg/scheduler/framework/cycle_state.go.
"""

from typing import Any, Final

from berth.api.meta import PodKey
from berth.api.pod import ExtraResources, Pod
from berth.core.framework.must_wait import Progress
from berth.core.framework.status import PluginError
from berth.core.framework.timing import PluginTimer

NOT_FOUND: Final = 'reading "{}" from cycleState: not found'


class StateKey[T]:
    """The name and type of a value that a plugin keeps.

    Args:
        name: the name.
        is_brief: True if the value is needed only until a node is chosen. Set it for values that grow with the number
            of nodes: a binding may take long, and thousands of pods may be binding at a time.
        missing: the error if there is no value, with ``{}`` for the name. Upstream's plugins differ in this text.
    """

    def __init__(self, name: str, *, is_brief: bool = False, missing: str = NOT_FOUND) -> None:
        self.name = name
        self.is_brief = is_brief
        self.missing = missing.format(name)


class CycleState:
    """The values that plugins store during one attempt, and the plugins to skip for the pod.

    Attributes:
        skip_filter: names of plugins whose Filter is not called for this pod.
        skip_score: names of plugins whose Score is not called for this pod.
        skip_pre_bind: names of plugins whose PreBind is not called for this pod.
        pods_to_activate: waiting pods that a plugin wants tried at once, after this attempt.
        extra_resources: by node name, what the pod's devices would take from the node's own resources. Filter sets it.
        timer: measures each plugin in this attempt; None in most attempts.
        progress: None if filters may not raise `Unfinished`.
    """

    __slots__ = (
        "_brief",
        "_values",
        "extra_resources",
        "pods_to_activate",
        "progress",
        "skip_filter",
        "skip_pre_bind",
        "skip_score",
        "timer",
    )

    def __init__(self, timer: PluginTimer | None = None, progress: Progress | None = None) -> None:
        self.timer = timer
        self.progress = progress
        self._values: dict[str, Any] = {}
        self._brief: list[StateKey[Any]] = []
        self.skip_filter: set[str] = set()
        self.skip_score: set[str] = set()
        self.skip_pre_bind: set[str] = set()
        self.pods_to_activate: dict[PodKey, Pod] = {}
        self.extra_resources: dict[str, ExtraResources] | None = None

    def read[T](self, key: StateKey[T]) -> T:
        """Return the value under *key*.

        Raises:
            PluginError: there is none.
        """
        try:
            value: T = self._values[key.name]
        except KeyError:
            raise PluginError(key.missing) from None
        return value

    def get[T](self, key: StateKey[T]) -> T | None:
        value: T | None = self._values.get(key.name)
        return value

    def write[T](self, key: StateKey[T], value: T) -> None:
        self._values[key.name] = value
        if key.is_brief:
            self._brief.append(key)

    def delete[T](self, key: StateKey[T]) -> None:
        self._values.pop(key.name, None)

    def end_cycle(self) -> None:
        """Drop the values that are needed only until a node is chosen."""
        for key in self._brief:
            self.delete(key)
        self._brief.clear()
        self.progress = None


class Alternatives:
    """Lets the gang search try a member's fallback options on a node, such as the later subrequests of a DRA claim.

    Attributes:
        skipped: how many of the preferred options plugins must skip, to leave those resources to other members.
        count: the number of options. A plugin raises it in Filter.
    """

    def __init__(self, skipped: int) -> None:
        self.skipped = skipped
        self.count = 1


ALTERNATIVES: Final = StateKey[Alternatives]("Alternatives")
WRITES_VOLUMES: Final = StateKey[bool]("WritesVolumes")
"""True once VolumeBinding's PreBind has begun to write the pod's volumes and claims, which Unreserve cannot undo."""
GROUP_STATE: Final = StateKey[CycleState]("PodGroup")
"""In the state of a member: the state that all members share during one attempt."""
