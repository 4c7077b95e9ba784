"""Builds the web page's details of a pod from a copy of the cluster, also for a pod that has been evicted."""

from collections.abc import Callable, Sequence
from itertools import takewhile

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.simulated.worlds.pod_lifecycle import PodEvent
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.answers.evicted_pods import past_evictions
from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.document import Explanation
from berth.tools.explain.messages.evicted import evicted
from berth.tools.ui.documents import PodAnswer, pod_answer, pod_use


def answer_in_copy(world: SimulatedCluster, key: str, explain: Callable[[Pod], Explanation]) -> PodAnswer | None:
    """Return the details of the pod ``namespace/name``, or None if the pod is gone and no eviction of it is known."""
    if pod := world.pod(key):
        return pod_answer(explain(pod), pod_use(world.cluster, pod))
    history = _since_last_binding(world.history, key)
    namespace, _, name = key.partition("/")
    preemption = next((each for each in history if each.pod == key and each.what == "preempted"), None)
    if preemption:
        found = evicted(key, preemption.message, f"from {preemption.node}", None)
        return replace(pod_answer(explanation_of(found), None), replacement=_last_replacement(history, key))
    reported = past_evictions(world, namespace).get(name)
    return pod_answer(explanation_of(reported), None) if reported else None


def _since_last_binding(history: Sequence[PodEvent], key: str) -> list[PodEvent]:
    """Return the events of all pods after the last binding of *key*, which a StatefulSet reuses for new pods."""
    later = takewhile(lambda each: each.pod != key or each.what != "bound", reversed(history))
    return list(later)[::-1]


def _last_replacement(history: Sequence[PodEvent], key: str) -> str:
    last = key
    for each in history:
        if each.replaces == last:
            last = each.pod
    return "" if last == key else last
