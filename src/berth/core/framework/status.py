"""`Code` and `Status`: the result of a plugin.

Expected outcomes are values of `Status`. A plugin that fails raises `PluginError`, which becomes `Code.ERROR`.

Source: k8s staging/src/k8s.io/kube-scheduler/framework/interface.go, ``Code`` and ``Status``.
"""

import enum
from collections.abc import Iterable
from operator import attrgetter
from typing import Any, ClassVar, Final, Self

import msgspec
from msgspec.structs import replace


class Code(enum.IntEnum):
    """The kind of a plugin's result. The numbers are upstream's.

    Attributes:
        label: the name as upstream prints it, also in metrics.
        rejected: True if the code means that the pod cannot be placed now.
    """

    label: str
    ok: bool
    skipped: bool
    rejected: bool

    def __new__(cls, number: int, label: str, rejected: bool = False) -> Self:
        """Set plain attributes. They are read for every pod, and a property would compute them each time."""
        member = int.__new__(cls, number)
        member._value_ = number
        member.label = label
        member.ok = label == "Success"
        member.skipped = label == "Skip"
        member.rejected = rejected
        return member

    SUCCESS = 0, "Success"
    ERROR = 1, "Error"  # the attempt ends; the pod is retried after an error backoff
    UNSCHEDULABLE = 2, "Unschedulable", True  # evicting pods might help
    UNSCHEDULABLE_AND_UNRESOLVABLE = 3, "UnschedulableAndUnresolvable", True  # evicting pods cannot help
    WAIT = 4, "Wait"  # from Permit: the binding must wait; from PlacementFeasible: more members must be tried
    SKIP = 5, "Skip"  # the plugin does not apply to this pod
    PENDING = 6, "Pending", True  # waits for something outside the scheduler; retried without backoff


def _of_code(name: str) -> Any:
    return property(attrgetter(f"code.{name}"))


class Status(msgspec.Struct, frozen=True):
    """A code, its reasons for users, and the name of the rejecting plugin, if any. Recordings store these fields."""

    code: Code = Code.SUCCESS
    reasons: tuple[str, ...] = ()
    plugin: str = ""
    has_node_changed: ClassVar[bool] = False

    # Each pod reads these some sixty times, and this form calls no Python function.
    ok: ClassVar[bool] = _of_code("ok")
    skipped: ClassVar[bool] = _of_code("skipped")
    rejected: ClassVar[bool] = _of_code("rejected")

    @property
    def message(self) -> str:
        return ", ".join(self.reasons)

    def by(self, plugin: str) -> Status:
        """Return a copy that names *plugin* as its source."""
        return replace(self, plugin=plugin)


class NodeChangedStatus(Status, frozen=True):
    """The error of a binding that was given up, because its node became unsuitable during an API server outage."""

    has_node_changed: ClassVar[bool] = True


SUCCESS: Final = Status()
SKIP: Final = Status(Code.SKIP)


def error(message: str) -> Status:
    """Return a status that ends the attempt."""
    return Status(Code.ERROR, (message,))


def unschedulable(*reasons: str) -> Status:
    """Return a rejection that evictions might resolve."""
    return Status(Code.UNSCHEDULABLE, reasons)


def unresolvable(*reasons: str) -> Status:
    """Return a rejection that evictions cannot resolve."""
    return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, reasons)


def histogram(counts: Iterable[tuple[Status, int]], num_all_nodes: int, others: Status) -> str:
    """Return each reason with its number of nodes, worded as in a ``FailedScheduling`` event.

    The nodes that *counts* leaves out get the status *others*.
    """
    counts = list(counts)
    reasons: dict[str, int] = {}  # a `Counter` takes three times as long, and a pod may lack thousands of resources
    for status, count in (*counts, (others, max(0, num_all_nodes - sum(count for _, count in counts)))):
        if not count:
            continue
        for reason in status.reasons:
            reasons[reason] = reasons.get(reason, 0) + count
    return ", ".join(sorted([f"{count} {reason}" for reason, count in reasons.items()]))


class PluginError(Exception):
    """A plugin failed for this pod. The attempt ends, and the text goes into the pod's condition."""
