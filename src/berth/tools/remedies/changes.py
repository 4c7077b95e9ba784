"""The building blocks of a remedy: `Candidate` has a variable size, and `Change` is one concrete edit."""

from collections.abc import Callable, Iterable, Mapping
from functools import reduce
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.api.quantity import value
from berth.api.requests import EPHEMERAL_STORAGE, HUGE_PAGES_PREFIX, MEMORY
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.tools.explain.kinds import RemedyKind
from berth.tools.remedies.edits import Edit

YOU: Final = "you"
OPERATOR: Final = "operator"


class Change(msgspec.Struct, frozen=True):
    """One step of a remedy for a pending pod, such as "request 250m less CPU", with its edits and costs.

    Attributes:
        who: who can make the change, such as the pod's owner (`YOU`) or the cluster admin (`OPERATOR`).
        costs: multipliers for entries of the price list. For example, ``{"node": 2}`` is the price of two nodes.
        data: the description of the change in the JSON output.
        of_pod: a function that edits the manifest of the pending pod, and of all pending members of its group.
        edits: other objects to change, each with the function that edits its manifest.
        created: objects to create.
        of_workload: an edit of the pod's workload outside its pod template.
        leaving: running pods that the change terminates. They are removed before the pod's first simulated cycle.
        fails: the closest value that is not enough, such as 1751m if this change lowers a request to 1750m.
        on_nodes: for an edit of nodes, builds the same change for a subset of the nodes.
        covers_reclaim: if True, preempting pods that run on borrowed quota does not make the remedy rank lower.
        deletes_leaving: the user must delete the *leaving* pods, because their controller would not.
        returning: the *leaving* pods are recreated at once, and are scheduled together with the pending members.
        renews: the remedy deletes the pod. *of_pod* only predicts its replacement from the current template.
        is_unchecked: the change lowers the memory of running pods without a reliable measurement of their usage.
        new_request: the amount, such as ``8 CPU``, if the change does nothing but lower one of the pod's requests.
    """

    text: str
    who: str
    costs: Mapping[str, float]
    data: JsonObject
    of_pod: Edit | None = None
    edits: tuple[tuple[JsonObject, Edit], ...] = ()
    created: tuple[JsonObject, ...] = ()
    fails: int | None = None
    on_nodes: Callable[[list[str]], Change] | None = None
    of_workload: Edit | None = None
    leaving: tuple[JsonObject, ...] = ()
    covers_reclaim: bool = False
    deletes_leaving: bool = False
    returning: bool = False
    renews: bool = False
    is_unchecked: bool = False
    new_request: str = ""


class Candidate(msgspec.Struct, frozen=True, eq=False):
    """An untested remedy for a pending pod, with sizes from 1 to *most*, such as "add 1 to 8 nodes".

    A larger size is more disruptive, and is expected to help if a smaller one does. So the search can bisect the size.

    Attributes:
        subject: what is changed, such as ``cpu``. Candidates with the same subject are never combined.
        at: returns the concrete change for a size.
        node: the node that the candidate affects, or the first of several; empty if it is not tied to a node.
        rank: among candidates of equal price, the lowest rank is tried first.
    """

    kind: RemedyKind
    subject: str
    at: Callable[[int], Change]
    most: int = 1
    node: str = ""
    rank: float = 0


def pod_candidate(
    kind: RemedyKind, subject: str, text: str, edit: Edit, data: JsonObject, rank: float = 0, *, surcharge: str = ""
) -> Candidate:
    """Return a candidate remedy that makes one fixed *edit* of the pending pod, such as adding a toleration.

    Remedies are ranked by price, a measure of disruption. *kind* names the remedy's entry in the price list, and
    *surcharge* an optional penalty to add, such as ``foreign``. Among equal prices, the lowest *rank* is tried first.
    *subject* names what is changed, so that no remedy changes it twice. *text* and *data* describe the change for the
    user and in JSON.
    """
    change = Change(text, YOU, dict.fromkeys(filter(None, (kind, surcharge)), 1), data, edit)
    return Candidate(kind, subject, lambda _: change, rank=rank)


def changed_pod(obj: JsonObject, changes: Iterable[Change]) -> JsonObject:
    return reduce(lambda done, change: change.of_pod(done) if change.of_pod else done, changes, obj)


def added_nodes(changes: Iterable[Change]) -> list[str]:
    return [obj["metadata"]["name"] for each in changes for obj in each.created if obj["kind"] == "Node"]


def unit_of(resource: str) -> int:
    """Return the smallest step by which a remedy changes a resource: 1m CPU, 1Mi, one huge page, or one device."""
    if resource.startswith(HUGE_PAGES_PREFIX):
        return max(1, value(resource.removeprefix(HUGE_PAGES_PREFIX)))
    return 2**20 if resource in (MEMORY, EPHEMERAL_STORAGE) else 1


def units_in(resource: str, amount: int) -> int:
    """Return *amount* as a number of steps of 1m CPU, 1Mi, one huge page or one device, rounded up."""
    return -(-amount // unit_of(resource))


def lowered(resource: str, amount: int, size: int) -> int:
    """Return *amount* lowered by *size* steps of 1m CPU, 1Mi, one huge page or one device.

    If *amount* is not a multiple of the step, the first step only rounds it down: 2.5Mi becomes 2Mi, and then 1Mi.
    """
    return min(amount, (units_in(resource, amount) - size) * unit_of(resource))


def deleted_pods(changes: Iterable[Change]) -> list[JsonObject]:
    """Return the running pods that the user must delete to apply the *changes* of a remedy."""
    return [pod for each in changes if each.deletes_leaving for pod in each.leaving]


def is_system_critical(pod: Pod) -> bool:
    """Return True if the cluster depends on the pod, so that no remedy may shrink the pod."""
    return pod.priority >= SYSTEM_CRITICAL or pod.spec.priority_class_name.startswith("system-")


def costs_of_lower_request(before: int, after: int, *, of_devices: bool = False) -> dict[str, float]:
    """Return how disruptive it is to lower a request from *before* to *after*, as multipliers for the price list.

    Prices rank the remedies. ``request`` counts once for each 10 % of reduction, so going from 4 CPUs to 3 gives 2.5.
    The large penalty ``drastic`` applies if less than half of the request remains. It always applies to a request
    *of_devices*, such as GPUs, because a program is configured for their number.
    """
    return {"request": 10 * (before - after) / before, "drastic": of_devices or 2 * after < before}
