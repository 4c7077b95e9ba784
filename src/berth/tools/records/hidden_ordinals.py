"""Finds the places in names where Berth reads a number, such as the ordinal in ``web-0``. All other digits are hidden.

A *stem* is the text before such a number: ``web``. The number stays after its stem in every name, so that derived names
remain derived, such as the claim ``data-web-0``.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from berth.api.job_operators import MEMBER_ROLES, OPERATORS
from berth.api.json_objects import JsonObject, section
from berth.api.meta import ObjectMeta
from berth.core.cluster.topology.ranks import rank_of

_JOB_NAME: Final = "batch.kubernetes.io/job-name"
_JOB_INDEX: Final = "batch.kubernetes.io/job-completion-index"
_REPLICA_LABELS: Final = frozenset(each.replica_label for each in OPERATORS if each.replica_label)


def stems_in(lines: Iterable[JsonObject]) -> frozenset[str]:
    """Return the stems of the pods and StatefulSets in a dump's *lines*."""
    return frozenset(stem for line in lines for stem in _stems_of_line(line) if stem)


def _stems_of_line(line: JsonObject) -> Iterator[str]:
    if section(line, "manifest").get("kind") == "StatefulSet":
        yield section(line["manifest"], "metadata").get("name", "")
    if line.get("in", "pod") != "pod":
        return
    for key in line.keys() - {"node", "manifest"}:
        for each in line[key] if isinstance(line[key], list) else [line[key]]:
            if isinstance(each, dict) and "metadata" in each:
                yield from _stems_of_pod(each)


def _stems_of_pod(pod: JsonObject) -> Iterator[str]:
    name = pod["metadata"].get("name", "")
    labels = section(pod["metadata"], "labels")
    node = section(pod, "spec").get("nodeName")
    if node and name.endswith(f"-{node}"):  # the numbers in a static pod's name are its node's
        return
    stem, _, last = name.rpartition("-")
    if last.isdecimal():  # it is the pod's rank in a gang, or its ordinal in a StatefulSet
        yield stem
    rank = rank_of(ObjectMeta(name=name, labels=labels))
    # A role's replicas count from 0, and are sorted by number.
    if rank.role_number == 0 or not _REPLICA_LABELS.isdisjoint(labels):
        yield rank.role
    if _JOB_INDEX in labels:
        yield labels.get(_JOB_NAME, "")
    yield from (
        labels.get(kind.label, "") for kind in MEMBER_ROLES if kind.index_label
    )  # its groups are OWNER-INDEX-...
