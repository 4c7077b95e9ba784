"""Finds the node label with which a node selector tells some nodes from others."""

from collections.abc import Sequence
from typing import Final

from berth.api.node import Node
from berth.api.pod import Pod
from berth.tools.explain.formatting import names_one_node
from berth.tools.explain.misplacement import SpecEdit

_INCIDENTAL: Final = ("topology.", "failure-domain.", "beta.kubernetes.io/")  # prefixes of places and of old names


def separating_label(wanted: Sequence[Node], others: Sequence[Node], hint: str = "") -> tuple[str, str] | None:
    """Return a label that all *wanted* nodes have, and none of the *others*. The key *hint* is preferred."""
    if not wanted:
        return None
    shared = set(wanted[0].metadata.labels.items()).intersection(*(each.metadata.labels.items() for each in wanted))
    labels = shared.difference(*(each.metadata.labels.items() for each in others))
    general = (each for each in labels if not names_one_node(each[0]) and not each[0].startswith(_INCIDENTAL))
    return min(general, key=lambda each: (each[0] != hint, "kubernetes.io/" in each[0], each), default=None)


def selector_edit(pod: Pod, key: str, value: str, condition: str = "") -> SpecEdit:
    verb = "change the node selector to" if key in (pod.spec.node_selector or {}) else "add the node selector"
    return SpecEdit("selector", f"{verb} {key}={value}{condition}", {("nodeSelector", key): value})
