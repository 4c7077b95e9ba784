"""Runs the checks for common mistakes in order, and puts the first match at the top of a pod's explanation.

Example: a pod requests a GPU, and no node has one allocatable. The filters say that the pod can never fit. But one node
has two GPUs in its capacity. So the explanation names that node, and fixing its device plugin is tried before adding a
node.
"""

from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.diagnosis import Diagnosis, RootCause, with_finding
from berth.tools.explain.document import HELD_ROOM, TURN, Because, Finding
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.component_messages import DEAD_NODE, on_its_node
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.mistakes.devices import (
    devices_added_up,
    devices_not_offered,
    failing_plugin,
    related_resource,
)
from berth.tools.remedies.mistakes.job_sets import jobs_in_order
from berth.tools.remedies.mistakes.limit_without_request import request_from_limit
from berth.tools.remedies.mistakes.outdated_template import older_image, older_than_template
from berth.tools.remedies.mistakes.startup_taints import waits_for_itself
from berth.tools.remedies.mistakes.storage import (
    claim_in_another_namespace,
    data_of_a_deleted_claim,
    disk_on_another_node,
    no_default_class,
)
from berth.tools.remedies.mistakes.unreported_causes import all_nodes_unhealthy, claim_without_scheduler, only_fargate


class _Row(NamedTuple):
    """A check for a mistake, and the pod states or kinds of cause (*states*) to which it applies."""

    states: tuple[CauseKind, ...]
    find: Callable[[Case], Iterator[Mistake]]


_ROWS: Final = (
    _Row(("bound",), claim_without_scheduler),
    _Row(("bound",), older_image),
    _Row(("bound",), disk_on_another_node),
    _Row(("waiting",), older_than_template),
    _Row(("group-quorum",), jobs_in_order),
    _Row(("waiting",), data_of_a_deleted_claim),
    _Row(("waiting",), claim_in_another_namespace),
    _Row(("waiting",), waits_for_itself),
    _Row(("taint",), all_nodes_unhealthy),
    _Row(("taint", "no-nodes"), only_fargate),
    _Row(("claim",), no_default_class),
    _Row(("waiting",), devices_not_offered),
    _Row(("waiting",), related_resource),
    _Row(("waiting",), failing_plugin),
    _Row(("waiting",), devices_added_up),
    _Row(("waiting",), request_from_limit),
)
# No mistake overrides these causes: the pod is about to start, is delayed on purpose, or never reached the filters.
_SETTLED: Final[tuple[CauseKind, ...]] = (
    "preemption",
    "gate",
    "kept-room",
    HELD_ROOM,
    TURN,
    "other-scheduler",
    DEAD_NODE,
)


def mistakes_of(world: SimulatedCluster, pod: Pod, *states: CauseKind) -> Iterator[Mistake]:
    """Yield the common misconfigurations that may keep *pod* from starting, in order of precedence.

    *states* select the checks to run. Each is a state of the pod, such as ``waiting`` or ``bound``, or a kind of cause,
    such as ``taint``.
    """
    case = Case(world, pod)
    rows = (row for row in _ROWS if case.obj and any(each in row.states for each in states))
    return (mistake for row in rows for mistake in row.find(case))


def with_main_mistake(world: SimulatedCluster, pod: Pod, found: Diagnosis) -> Diagnosis:
    """Make the misconfiguration that is behind the pod's diagnosis *found* its main cause, if there is one.

    For example, a broken device plugin is behind a lack of GPUs. No check runs if the pod is about to start, is delayed
    on purpose, or never reached the filters.
    """
    because = found.because
    if because.kind in _SETTLED:
        return found
    resource = "" if because.kind.startswith("quota-") else because.resource
    mistakes = mistakes_of(world, pod, found.state, because.kind)
    mistake = next((each for each in mistakes if each.resource in ("", resource)), None)
    return with_mistake(found, pod, mistake) if mistake else found


def with_mistake(found: Diagnosis, pod: Pod, mistake: Mistake) -> Diagnosis:
    """Return the pod's diagnosis *found* with the detected *mistake* as its main cause, in the first sentence."""
    because = Because(mistake.because) if mistake.because else found.because
    root_cause = RootCause(frozenset(each.kind for each in mistake.candidates), mistake.is_prior)
    found = replace(found, root_cause=root_cause, usual_fix=None, refusal="")  # these were for the symptom
    finding = Finding(mistake.clause, mistake.advice, command=mistake.command)
    if found.state == "bound":
        return on_its_node(found, pod, finding)
    if mistake.keeps_cause and (below := found.finding):
        finding = replace(finding, evidence=(below.clause, *below.evidence), node=below.node)
    return with_finding(found, finding, because)
