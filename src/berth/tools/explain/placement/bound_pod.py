"""`BoundPod`: the facts about a pod, its node and its replicas that the checks share. Each is computed on first use."""

from collections.abc import Callable, Collection
from functools import cache, cached_property
from typing import Final, NamedTuple

import numpy as np

from berth.api.json_objects import JsonObject
from berth.api.meta import Labels
from berth.api.node import Node, NodeSpec, Taint
from berth.api.pod import Pod
from berth.api.selectors import INDEX_LABELS, LabelSelector, compile_label_selector
from berth.api.tolerations import CORDON, DO_NOT_SCHEDULE
from berth.core.cluster.table.pod_counts import PodSelection
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.document import PodFacts
from berth.tools.explain.formatting import HOSTNAME, SEES_ALL, Viewer, listed, workload_of
from berth.tools.explain.misplacement import RECREATE, Misplacement, SpecEdit

REVISION_LABELS: Final = ("pod-template-hash", "controller-revision-hash")
_NAME_LABELS: Final = ("app", "k8s-app", "name", "instance", "release", "component")  # also below app.kubernetes.io/
_INHERITED_PREFIX: Final = "topology.kubernetes.io/"  # a binding copies these labels from the node
_MOST_NODES_READ: Final = 300  # when listing the pods of a selector; more would stall the leader
_NO_FACTS: Final = PodFacts()
_NEVER_MOVES: Final = "the scheduler never moves a running pod"


class PassedOver(NamedTuple):
    """Why the nodes that a pod prefers did not get the pod.

    Attributes:
        reason: empty if the nodes were not compared, or if the viewer may not see them.
        fits: False if all these nodes reject the pod.
        would_win: one of these nodes has a higher score than the pod's node.
    """

    reason: str
    fits: bool = True
    would_win: bool = False

    def explaining(self, found: Misplacement, enforcement: SpecEdit) -> Misplacement:
        """Complete the result for a preference with the reason, and with the edits that can help."""
        found = found._replace(clause=f"{found.clause}, and {self.reason}") if self.reason else found
        if not self.fits:
            return found._replace(advice="let the pod fit on a preferred node, and then delete the pod")
        return found._replace(edits=(enforcement, RECREATE) if self.would_win else (enforcement,))


class BoundPod:
    """A pod with a node.

    *facts* has the verdicts and scores of the nodes, if a dry run has compared them. *find_workload* returns the
    manifest with the pod's template, or None if that is unknown, as in the leader.

    Attributes:
        node: None if the source lacks the node.
    """

    def __init__(
        self,
        dry_runs: DryRunScheduler,
        pod: Pod,
        viewer: Viewer = SEES_ALL,
        facts: PodFacts = _NO_FACTS,
        find_workload: Callable[[], JsonObject | None] = lambda: None,
    ) -> None:
        self.cluster = dry_runs.cluster
        self.profiles = dry_runs.profiles
        self.pod = pod
        self.viewer = viewer
        self.info = self.cluster.info(pod)
        self.node_name = pod.spec.node_name
        self.node = self.cluster.node(self.node_name)
        self._facts = facts
        self._find_workload = find_workload

    @cached_property
    def workload(self) -> JsonObject:
        """The manifest with the pod's template. It is empty if unknown."""
        return self._find_workload() or {}

    @property
    def belongs_to_node(self) -> bool:
        """True for the pod of a DaemonSet, and for a static pod. No other node is an alternative for it."""
        return any(each.kind in ("DaemonSet", "Node") for each in self.pod.metadata.owner_references)

    @cached_property
    def nodes(self) -> list[Node]:
        table = self.cluster.table
        return list(map(table.node, table.live_rows().tolist()))

    @cached_property
    def allowed_nodes(self) -> list[Node]:
        """The nodes that the pod's node selector, required node affinity and tolerations allow, even if full."""
        affinity = self.info.required_node_affinity
        matching = filter(affinity.matches, self.nodes) if affinity.labels or affinity.selector else self.nodes
        tolerates = cache(lambda spec: all(map(self.info.tolerations.cover, repelling_taints(spec))))
        return [each for each in matching if tolerates(each.spec)]

    @cached_property
    def own_labels(self) -> Labels:
        """The labels that probably identify the pod's workload, in all its revisions."""
        varying = (*INDEX_LABELS, *REVISION_LABELS)
        labels = self.pod.metadata.labels.items()
        stable = {key: value for key, value in labels if key not in varying and not key.startswith(_INHERITED_PREFIX)}
        names = {key: value for key, value in stable.items() if key.removeprefix("app.kubernetes.io/") in _NAME_LABELS}
        return names or stable

    @cached_property
    def replicas(self) -> list[Pod]:
        """The other bound pods of the pod's workload. For a bare pod, the other bare pods with its labels."""
        if not self.own_labels:
            return []
        selector = compile_label_selector(LabelSelector(self.own_labels))
        alike = self.selected(PodSelection(frozenset([self.pod.metadata.namespace]), selector, terminating=False))
        return [each for each in alike or () if _workload(each) == _workload(self.pod)]

    def selected(self, selection: PodSelection) -> list[Pod] | None:
        """Return the other bound pods that match *selection*, or None if they are too many to be listed quickly."""
        table = self.cluster.table
        counts = table.pod_counts.sum_of(table.pod_counts.matches([(1, selection)])).counts
        rows = np.flatnonzero(counts).tolist()
        if len(rows) > _MOST_NODES_READ:
            return None
        others = (each.pod for row in rows for each in table.pods(row).values() if each.uid != self.pod.uid)
        return [each for each in others if selects(selection, each)]

    def domain_of(self, node_name: str, topology_key: str) -> str | None:
        """Return a node's value of the label *topology_key*. An unknown node has only its hostname."""
        if node := self.cluster.node(node_name):
            return node.metadata.labels.get(topology_key)
        return node_name if topology_key == HOSTNAME else None

    def why_not(self, wanted: Collection[str]) -> PassedOver:
        """Say why the pod is not on one of the *wanted* nodes."""
        scores = self._facts.scores
        for each in sorted(scores, key=lambda each: -each.total):
            if name := next((name for name in each.names if name in wanted), None):
                own = scores[0].total
                if each.total > own:
                    return PassedOver(f"{name} scores higher now, but {_NEVER_MOVES}", would_win=True)
                return PassedOver(f"other scores outweigh it: {self.node_name} scores {own}, and {name} {each.total}")
        for kind in self._facts.nodes:
            if names := [name for name in kind.names if name in wanted]:
                if not kind.no:
                    return PassedOver(f"it fits on {self.viewer.nodes(names)} now, but {_NEVER_MOVES}")
                reasons = listed(dict.fromkeys(reason for each in kind.no for reason in each.reasons))
                return PassedOver(f"the pod does not fit on {self.viewer.nodes(names)} ({reasons})", fits=False)
        return PassedOver("")


def selects(selection: PodSelection, pod: Pod) -> bool:
    meta = pod.metadata
    return selection.selects(meta.namespace, meta.labels, terminating=bool(meta.deletion_timestamp))


def repelling_taints(spec: NodeSpec) -> list[Taint]:
    """Return the taints that keep new pods off a node, including that of a cordon."""
    taints = [each for each in spec.taints if each.effect in DO_NOT_SCHEDULE and each.key != CORDON.key]
    return [*taints, CORDON] if spec.unschedulable else taints


def _workload(pod: Pod) -> str:
    return workload_of(pod) if pod.metadata.controller_uid else ""
