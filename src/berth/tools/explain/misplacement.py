"""`Misplacement`: the result of a check of a bound pod, with the edits that may correct it."""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from berth.tools.explain.kinds import RemedyKind

FieldPath = tuple[str | int, ...]
"""The keys and list indexes that lead from a pod's spec to a field."""


class SpecEdit(NamedTuple):
    """An untested edit of a pod's spec.

    Attributes:
        text: the edit as advice, such as ``remove the toleration of every taint``.
        writes: the new value of each field, in order. None removes a field, and the index -1 appends to a list.
            Without writes, the pod is only created again, and with `RESTART` all its replicas are.
        fallback: a larger edit, which is tested only if this one fails.
    """

    kind: RemedyKind
    text: str
    writes: Mapping[FieldPath, Any]
    fallback: SpecEdit | None = None


class Misplacement(NamedTuple):
    """A rule that had no effect on a pod's node, or a property of that node that keeps the pod from running.

    Attributes:
        subject: the field of the pod's spec that has the rule, or the node's property.
        clause: the cause, which can stand alone as a sentence.
        symptom: the visible effect, which follows the pod's name, such as ``shares node-1 with web-2``. Without one,
            the result is only a note.
        goal: names the purpose of the rule. An edit works if no replica has a symptom with the same goal afterwards.
        advice: the recommendation if no edit is verified.
        edits: the smallest comes first.
        unsuitable_nodes: the nodes that cannot run the pod.
    """

    subject: str
    clause: str
    symptom: str = ""
    goal: str = ""
    advice: str = ""
    edits: tuple[SpecEdit, ...] = ()
    evidence: tuple[str, ...] = ()
    unsuitable_nodes: frozenset[str] = frozenset()


RECREATE: Final = SpecEdit("restart", "if the pod should move, delete it, so that its replacement is scheduled", {})
RESTART: Final = SpecEdit("restart", "restart the workload, so that all its pods are scheduled again", {})
ONLY_AT_SCHEDULING: Final = "the rule counts only while the scheduler places a pod"
