"""Candidate remedies that fix unhealthy nodes, uncordon nodes, or change their taints and labels."""

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import combinations
from typing import Final, NamedTuple

import msgspec

from berth.api.json_objects import JsonObject
from berth.api.selectors import DOES_NOT_EXIST, EXISTS, IN, NOT_IN
from berth.api.temporary_taints import REBOOT_KEY
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.facts.taints import CONTROL_PLANE_TAINTS
from berth.tools.explain.formatting import taint_text
from berth.tools.explain.kinds import RemedyKind
from berth.tools.remedies.changes import OPERATOR, Candidate, Change, added_nodes
from berth.tools.remedies.closest_nodes import Rejection
from berth.tools.remedies.edits import Edit, with_cordon, with_label, without_taint
from berth.tools.remedies.node_roles import (
    FAULTS,
    as_healthy,
    describes_hardware,
    fault_text,
    is_inherent_label,
    is_meant_for_others,
    lasting_taints,
)

FEW_NODES: Final = 8  # a change of up to so many nodes is tried without each of them, at one trial per node
_MOST_VALUES: Final = 3  # of one requirement; each becomes a candidate that must be simulated
_MOST_NODES: Final = 256  # to change for one group; each is edited on the copy in every trial
_MOST_NAMED: Final = 3  # nodes in the text of a change, which should fit on a line


class NodeEdit(NamedTuple):
    """A change of nodes that a remedy may suggest, such as uncordoning them.

    *words* begin the description, such as ``uncordon``, and the node names follow. *data* is the description in JSON.
    *is_foreign* ranks the remedy lower, because it opens nodes that are dedicated to other pods. *proviso* ends the
    description.
    """

    kind: RemedyKind
    words: str
    edit: Edit
    data: JsonObject
    is_foreign: bool = False
    proviso: str = ""


def node_edit_candidates(world: SimulatedCluster, rejections: Sequence[Rejection], waiting: int) -> Iterator[Candidate]:
    """Yield candidate remedies that repair, uncordon, untaint or label the nodes that reject a pending pod.

    Each candidate covers a list of similar nodes, and the search later finds how many must change. *waiting* is the
    number of pending pods. If there are several, a further candidate makes the same edit on up to 8 dissimilar nodes.
    Cordons and taints that the pod tolerates are included, because their removal may give an evicted pod a node.
    """
    joined = dict[str, tuple[NodeEdit, dict[str, None]]]()
    for rejection in rejections:
        for edit in (*_health_fixes(rejection), *_cordons(rejection), *_taints(rejection), *_labels(rejection)):
            yield edit_candidate(world, edit, list(rejection.nodes[:_MOST_NODES]))
            if waiting > 1 and len(rejection.nodes) < FEW_NODES:
                joined.setdefault(edit.words, (edit, {}))[1].update(dict.fromkeys(rejection.nodes))
    for edit, names in joined.values():
        yield edit_candidate(world, edit, list(names)[:FEW_NODES])


def edit_candidate(world: SimulatedCluster, edit: NodeEdit, candidates: list[str]) -> Candidate:
    """Return a candidate remedy that applies *edit* to the first n nodes in *candidates*. The search chooses n."""
    nodes = {name: world.get("Node", "", name) or {} for name in candidates}

    def on_nodes(names: list[str]) -> Change:
        named = ", ".join(names) if len(names) <= _MOST_NAMED else f"{len(names)} nodes, such as {names[0]}"
        which = ", which" if len(names) == 1 else f"; {names[0]}"
        problem = f"{which} {fault_text(nodes[names[0]])}" if edit.edit is as_healthy else ""
        return Change(
            f"{edit.words} {named}{problem}{edit.proviso}",
            OPERATOR,
            {edit.kind: len(names), "foreign": edit.is_foreign},
            {**edit.data, "nodes": names},
            edits=tuple((nodes[name], edit.edit) for name in names),
            fails=len(names) - 1 or None,
            on_nodes=on_nodes,
        )

    subject = f"{edit.kind} {candidates[0]} {edit.data.get('key', edit.data)}"
    return Candidate(edit.kind, subject, lambda size: on_nodes(candidates[:size]), len(candidates), candidates[0])


def _health_fixes(rejection: Rejection) -> Iterator[NodeEdit]:
    if keys := {each.key for each in rejection.node.spec.taints} & FAULTS.keys():
        yield NodeEdit("mend", "wait for" if REBOOT_KEY in keys else "fix", as_healthy, {})


def _cordons(rejection: Rejection) -> Iterator[NodeEdit]:
    if rejection.node.spec.unschedulable:
        yield NodeEdit("uncordon", "uncordon", partial(with_cordon, is_cordoned=False), {})


def _taints(rejection: Rejection) -> Iterator[NodeEdit]:
    for taint in lasting_taints(rejection):
        words = f"take the taint {taint_text(taint)} off"
        data = {"taint": msgspec.to_builtins(taint)}
        is_only_node = taint.key in CONTROL_PLANE_TAINTS and len(rejection.dry_runs.cluster.table) == 1
        proviso = ", if the cluster is meant to have no worker nodes" if is_only_node else ""
        edit = partial(without_taint, taint=taint)
        yield NodeEdit("untaint", words, edit, data, is_meant_for_others(rejection, taint), proviso)


def _labels(rejection: Rejection) -> Iterator[NodeEdit]:
    """Yield the label edits that the pod's node affinity needs. Inherent labels, such as the zone, never change."""
    if "NodeAffinity" not in rejection.plugins:
        return
    wanted: list[tuple[str, str | None]] = [*rejection.unmet_labels()]
    for each in rejection.unmet_requirements():
        if each.operator in (IN, EXISTS):
            wanted += [(each.key, value) for value in sorted(each.values)[:_MOST_VALUES] or ["true"]]
        elif each.operator in (NOT_IN, DOES_NOT_EXIST):
            wanted.append((each.key, None))
    for key, value in wanted:
        if not is_inherent_label(rejection, key):
            words = f"take the label {key} off" if value is None else f"put the label {key}={value} on"
            edit = partial(with_label, key=key, value=value)
            is_hardware = value is not None and describes_hardware(key, value)
            proviso = ", if that hardware is really there" if is_hardware else ""
            yield NodeEdit("label", words, edit, {"key": key, "to": value}, proviso=proviso)


def on_existing_nodes(world: SimulatedCluster, changes: Sequence[Change]) -> list[Change]:
    """Restrict the node edits among the *changes* to nodes that exist, or that the changes add.

    A candidate may edit more new nodes than the final remedy adds. The result is empty if an edit has no node left.
    """
    added = added_nodes(changes)
    restricted = list(changes)
    for index, change in enumerate(changes):
        if change.on_nodes:
            if not (names := [name for name in change.data["nodes"] if name in added or world.get("Node", "", name)]):
                return []
            restricted[index] = change.on_nodes(names)
    return restricted


def on_some_nodes(candidate: Candidate, most: int) -> Iterator[Candidate]:
    """Yield variants of the *candidate*, which edits several nodes, that each edit only some of them.

    There is one variant for each proper subset of up to *most* nodes. The smallest subsets come first.
    """
    whole = candidate.at(candidate.most)

    def part(names: Sequence[str], size: int) -> Change:
        return whole.on_nodes(list(names[:size])) if whole.on_nodes else whole

    for count in range(1, min(most, candidate.most - 1) + 1):
        for names in combinations(whole.data["nodes"], count):
            yield Candidate(candidate.kind, candidate.subject, partial(part, names), count, names[0])


def with_one_node_less(changes: Sequence[Change]) -> Iterator[list[Change]]:
    for index, change in enumerate(changes):
        if change.on_nodes and 1 < len(names := change.data["nodes"]) <= FEW_NODES:
            for spared in reversed(names):
                yield [
                    *changes[:index],
                    change.on_nodes([name for name in names if name != spared]),
                    *changes[index + 1 :],
                ]
