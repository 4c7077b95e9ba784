"""`MovePlan` and its file. A file is untrusted: its names become paths of requests."""

from collections import Counter
from typing import Annotated, Any, Final, Literal

import msgspec
import yaml

from berth.api.json_objects import JsonObject, items, section
from berth.api.node import Taint
from berth.api.pod import Toleration
from berth.api.tolerations import NO_SCHEDULE, tolerates_all
from berth.worlds.snapshot import InputError

HOLD_KEY: Final = "berth/held-for"
MAX_PODS: Final = 1000
MAX_PLAN_BYTES: Final = 2**20
_MAX_TAINT_VALUE: Final = 63
_DEEPEST: Final = 10

_Name = Annotated[str, msgspec.Meta(pattern=r"\A[a-z0-9]([-.a-z0-9]*[a-z0-9])?\Z", max_length=253)]


class PlannedPod(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """*to* is its node in the proof. The scheduler may choose another one."""

    namespace: _Name
    name: _Name
    uid: Annotated[str, msgspec.Meta(min_length=1, max_length=253)]
    to: str = ""

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"


class Move(PlannedPod, frozen=True, kw_only=True):
    """An eviction. *to* is the node of the replacement."""

    source: _Name = msgspec.field(name="from")


class MovePlan(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """All *nodes* are held first. Then the *moves* are made, one at a time.

    Attributes:
        pods: the pods that get the room.
        copies: the number of further pods like the first, which do not exist yet.
    """

    version: Literal[1] = 1
    pods: Annotated[tuple[PlannedPod, ...], msgspec.Meta(min_length=1)]
    copies: Annotated[int, msgspec.Meta(ge=0, le=MAX_PODS)] = 0
    nodes: tuple[_Name, ...] = ()
    moves: tuple[Move, ...] = ()

    @property
    def size(self) -> int:
        return len(self.pods) + self.copies

    @property
    def hold(self) -> Taint:
        return Taint(key=HOLD_KEY, value=self.pods[0].name[-_MAX_TAINT_VALUE:].lstrip("-."), effect=NO_SCHEDULE)


def held_for(node: JsonObject) -> str | None:
    """The value of the node's hold, if it has one."""
    taints = items(section(node, "spec"), "taints")
    return next((each.get("value", "") for each in taints if each["key"] == HOLD_KEY), None)


def tolerates(pod: JsonObject, hold: Taint) -> bool:
    return tolerates_all(msgspec.convert(items(pod["spec"], "tolerations"), list[Toleration]), [hold])


def parse_plan(data: bytes, place: str) -> MovePlan:
    """Reads YAML or JSON. Raises `InputError`."""
    if len(data) > MAX_PLAN_BYTES:
        raise InputError(f"{place}: want a plan of at most {MAX_PLAN_BYTES} bytes, got more")
    try:
        plan = msgspec.convert(_PlainLoader(data).get_single_data(), MovePlan)
    except (yaml.YAMLError, msgspec.ValidationError, ValueError) as error:
        raise InputError(f"{place}: want a plan from berth simulate --make-room: {error}") from error
    name, times = Counter((*plan.nodes, *(each.key for each in (*plan.pods, *plan.moves)))).most_common(1)[0]
    if times > 1:
        raise InputError(f"{place}: want each pod and node once, got {name} {times} times")
    if len(plan.nodes) > plan.size:
        raise InputError(f"{place}: nodes: want at most {plan.size}, one for each pod, got {len(plan.nodes)}")
    for index, move in enumerate(plan.moves):
        if move.source not in plan.nodes:
            raise InputError(f"{place}: moves[{index}].from: want one of the plan's nodes, got {move.source}")
    return plan


class _PlainLoader(yaml.SafeLoader):
    """Aliases could make a small file huge."""

    _depth = 0

    def compose_node(self, parent: Any, index: Any) -> Any:
        event = self.peek_event()  # type: ignore[no-untyped-call]  # the stubs lack its types
        if event.anchor or event.tag:
            raise yaml.YAMLError(f"line {event.start_mark.line + 1}: anchors and tags are not allowed")
        if self._depth > _DEEPEST:
            raise yaml.YAMLError(f"line {event.start_mark.line + 1}: nested deeper than {_DEEPEST} levels")
        self._depth += 1
        node = super().compose_node(parent, index)
        self._depth -= 1
        return node
