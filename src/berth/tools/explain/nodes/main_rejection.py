"""Chooses the main reason why a pod is unschedulable, from the nodes that come closest to fitting it.

The most frequent rejection often misleads. If a node selector excludes 97 of 100 nodes and the other 3 are full, the
user needs to hear about those 3.

Device allocation may be skipped on a node that another filter rejects, which shows as "not asked". For a group that
does not fit, only the running scheduler knows which member fails first.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import msgspec
import numpy as np
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import is_extended
from berth.api.tolerations import CORDON
from berth.core.cluster.columns import Rows
from berth.core.cluster.reservations.victim_policy import Preemptor
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.interface import Scope
from berth.core.framework.preemption.victim_units import evictable
from berth.core.framework.status import Code, Status
from berth.core.scheduling.dry_run_verdicts import Verdicts, equal_columns
from berth.tools.explain.document import Because, NodeKind, Verdict
from berth.tools.explain.facts.taints import CONTROL_PLANE_TAINTS
from berth.tools.explain.formatting import (
    WHOLE_CLUSTER,
    NodeWords,
    Share,
    Viewer,
    amount_like,
    amount_text,
    listed,
    quantity_like,
    resource_text,
)
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.nodes.daemon_causes import OWN_NODE, on_own_node, own_node
from berth.tools.explain.nodes.empty_nodes import ExceededNodes, exceeded_nodes, has_limit_rejections
from berth.tools.explain.nodes.filter_rejections import Obstacle, Obstacles
from berth.tools.explain.nodes.free_resources import FIT, FreeResources, short_resources
from berth.tools.explain.nodes.reported_rejections import advice_on_daemon_port

_TAINTS: Final = "TaintToleration"
_CORDONS: Final = "NodeUnschedulable"
# These confine a pod so firmly that the other nodes do not matter.
_FIXED: Final[tuple[CauseKind, ...]] = ("pinned", "volume")


class _Distance(NamedTuple):
    """A sort key for how far a group of nodes is from fitting the pod. Smaller is closer.

    Attributes:
        is_ruled_out: the nodes are tainted as control plane, or the pod or its volume is pinned elsewhere.
        obstacles: the number of plugins that do not accept the nodes.
        is_too_small: a request exceeds the allocatable amount.
        is_closed: the nodes are cordoned. `_distance_for_cause` also sets it if a taint dedicates them to other pods.
        lack: the missing fractions of the pod's requests on the best node, summed. For 3 of 4 CPUs, it is 0.25.
        fewness: the negated node count, so that the larger group wins a tie.
    """

    is_ruled_out: bool
    obstacles: int
    is_too_small: bool
    is_closed: bool
    lack: float
    fewness: int


class _NodeGroup(msgspec.Struct, eq=False):
    """A group of nodes on which the Filter plugins give the same results for the pod.

    Attributes:
        rows: the nodes' indexes in the node table, the node closest to fitting the pod first.
        statuses: the result of each plugin that does not accept the nodes, by plugin name.
        obstacles: a readable description of each status, by plugin name, except for NodeResourcesFit.
    """

    rows: Rows
    statuses: dict[str, Status]
    obstacles: dict[str, Obstacle]
    distance: _Distance

    @property
    def plugins(self) -> list[str]:
        """The plugins that reject these nodes. TaintToleration is omitted if its only reason is the cordon taint."""
        is_cordon = _has_only_cordon_taint(self.obstacles)
        return [name for name, each in self.statuses.items() if each.rejected and not (is_cordon and name == _TAINTS)]


class Survey:
    """Groups nodes by their Filter results for one pod, and finds the main cause. Use it inside `dry_runs.asking()`."""

    def __init__(
        self, dry_runs: DryRunScheduler, verdicts: Verdicts, viewer: Viewer, exceeded: ExceededNodes | None = None
    ) -> None:
        self.verdicts = verdicts
        self._table = verdicts.table
        self._viewer = viewer
        self._cluster = dry_runs.cluster
        self._obstacles = Obstacles(dry_runs, verdicts, viewer, exceeded or {})
        self._free_resources = FreeResources(dry_runs.cluster, verdicts, viewer)
        self._node_filters = {each.name for each in verdicts.profile.filter if each.scope is Scope.NODE}
        self._kinds = sorted(self._all_kinds(), key=lambda kind: kind.distance)

    def _all_kinds(self) -> Iterator[_NodeGroup]:
        """Group the nodes by Filter results. Nodes that only taints rule out are split further, by these taints."""
        for rows, codes in self.verdicts.kinds():
            statuses = {plugin: self.verdicts.status(plugin, code) for plugin, code in codes}
            if list(statuses) != [_TAINTS] or not self._viewer.sees_nodes:
                yield self._kind(rows, statuses)
                continue
            by_text: dict[str, list[Rows]] = {}
            for indices in equal_columns([self._table.taints.codes_of(rows)]):
                text = self._obstacles.untolerated(self._table.taints.get(rows[indices[0]]))
                by_text.setdefault(text, []).append(rows[indices])
            yield from (self._kind(np.concatenate(parts), statuses) for parts in by_text.values())

    def _kind(self, rows: Rows, statuses: dict[str, Status]) -> _NodeGroup:
        obstacles = {
            name: self._obstacles.of(each, rows, len(self._table)) for name, each in statuses.items() if name != FIT
        }
        fit = statuses.get(FIT, Status())
        lack = self._free_resources.lack(fit, rows)
        is_control_plane = _TAINTS in statuses and any(
            each.key in CONTROL_PLANE_TAINTS for each in self._table.taints.get(rows[0])
        )
        is_ruled_out = is_control_plane or any(each.because.kind in _FIXED for each in obstacles.values())
        is_too_small = fit.code is Code.UNSCHEDULABLE_AND_UNRESOLVABLE
        count = len(statuses) - _has_only_cordon_taint(obstacles)
        is_cordoned = _CORDONS in statuses  # a drained node is empty, so its free resources mean little
        distance = _Distance(is_ruled_out, count, is_too_small, is_cordoned, float(lack.min()), -len(rows))
        return _NodeGroup(rows[np.argsort(lack, kind="stable")], statuses, obstacles, distance)

    def node_kinds(self) -> tuple[NodeKind, ...]:
        """Return the node groups for `Explanation.nodes`. Each lists the PreFilter rejections first."""
        of_pod = [Verdict(each.plugin, each.code.label, each.reasons, whole_pod=True) for each in self.verdicts.of_pod]
        short = dict.fromkeys(
            each for kind in self._kinds for each in short_resources(kind.statuses.get(FIT, Status()))
        )
        kinds = []
        for kind in self._kinds:
            no = [self._verdict(kind, plugin) for plugin in kind.statuses]
            kinds.append(NodeKind(len(kind.rows), (), (*of_pod, *no)))
            if self._viewer.sees_nodes:
                free = {resource: tuple(self._free_resources.free(resource, kind.rows).tolist()) for resource in short}
                kinds[-1] = replace(kinds[-1], names=tuple(map(self._table.name, kind.rows.tolist())), free=free)
        return tuple(kinds)

    def _verdict(self, kind: _NodeGroup, plugin: str) -> Verdict:
        status = kind.statuses[plugin]
        is_absent = plugin == FIT and any(
            self._free_resources.is_absent(it, kind.rows) for it in short_resources(status)
        )
        return Verdict(plugin, status.code.label, status.reasons, self._detail(kind, plugin), lacks_resource=is_absent)

    def _detail(self, kind: _NodeGroup, plugin: str) -> str:
        return (
            self._free_resources.detail(kind.statuses[FIT], kind.rows)
            if plugin == FIT
            else kind.obstacles[plugin].detail
        )

    def cause(self) -> Obstacle | None:
        """Return the main reason why the pod fits nowhere, taken from the nodes that come closest to fitting it.

        Return None if there are no nodes, or if some node is not rejected by any Filter plugin.
        """
        if not self._kinds or not all(kind.plugins for kind in self._kinds):
            return None
        if (taint := self.missing_toleration()) and taint.is_settled:
            return taint
        kinds = sorted(self._kinds, key=_distance_for_cause)
        for plugin in self._confining(kinds):
            inside = [kind for kind in kinds if plugin not in kind.statuses]
            status = next(kind.statuses[plugin] for kind in kinds if plugin in kind.statuses)
            outside = _rows([kind for kind in kinds if kind.statuses.get(plugin) == status])
            outer = self._obstacles.of(status, outside, len(self._table))
            if outer.because.kind == "spread":  # it accepts the nodes that the pod's affinity excludes from its count
                inside = [kind for kind in inside if "NodeAffinity" not in kind.statuses]
            if inside and outer.allowed:
                if outer.because.kind == "label" and inside[0].plugins == [_TAINTS]:  # a pool for special pods
                    return self._among(inside, len(self._table))
                return self._confined(outer, inside)
        if node := self._node_of_daemon(_rows(kinds)):
            return self._on_own_node(self._among(kinds, len(self._table), OWN_NODE), node, kinds[0].rows.item())
        return self._among(kinds, len(self._table))

    def missing_toleration(self) -> Obstacle | None:
        """Return a cause if the pod lacks the toleration for the dedicated nodes that have its device, such as GPUs.

        The cause is returned even if these nodes are full, because waiting would not help. Return None if the pod
        requests no device, if the taint only marks an outage or another temporary state, or if a node without the taint
        has the device and matches the pod's node affinity.
        """
        device = next((name for name, amount in self.verdicts.pod.asked.items() if amount and is_extended(name)), "")
        near = (kind for kind in self._kinds if set(kind.plugins) - {FIT} == {_TAINTS})
        large = [kind for kind in near if not kind.distance.is_too_small]
        taints = (kind.obstacles[_TAINTS] for kind in large)
        dedicated = next((each for each in taints if each.is_dedicated), None)
        if not (device and dedicated):
            return None
        if any(self._offers_without(dedicated, device, kind) for kind in self._kinds):
            return None
        taint = f"the taint {dedicated.because.subject}".rstrip()
        advice = f"tolerate {taint} if these nodes are meant for it"
        if is_full := all(FIT in kind.plugins for kind in large):
            is_enabled = self._cluster.preemptions.is_enabled_for(self.verdicts.pod.pod)
            may_evict = is_enabled and any(map(self._may_preempt, _rows(large).tolist()))
            advice += (
                "; it may then preempt pods of lower priority"
                if may_evict
                else "; it then waits for free resources there"
            )
        clause = f"it does not tolerate {taint} of the nodes that have {device}"
        return replace(dedicated, clause=clause, advice=advice, is_settled=is_full)

    def _offers_without(self, taint: Obstacle, device: str, kind: _NodeGroup) -> bool:
        """Return True if a node in the group *kind* matches the pod's node affinity, has *device*, and lacks *taint*.

        An allocatable amount of 0 counts too, because the device plugin may only be down.
        """
        own = kind.obstacles.get(_TAINTS)
        has_taint = own and taint.because.subject in own.because.subject
        if "NodeAffinity" in kind.statuses or has_taint:
            return False
        return any(device in self._table.node(row).status.allocatable for row in kind.rows.tolist())

    def _node_of_daemon(self, rows: Rows) -> str:
        """Return the node's name if the table indexes *rows* select just the node that a DaemonSet pod is pinned to.

        Otherwise return "".
        """
        pod = self.verdicts.pod
        node = own_node(pod) if pod.pod.metadata.is_of_daemon_set and len(rows) == 1 else ""
        return node if node and node == self._table.name(rows.item()) else ""

    def _confining(self, kinds: Sequence[_NodeGroup]) -> list[str]:
        """Return the plugins that restrict the pod to a part of the cluster, such as NodeAffinity.

        A plugin counts if it pins the pod to a node or a volume, or is the only obstacle on some nodes.
        """
        found = [
            (each.because.kind in _FIXED, kind, name)
            for kind in kinds
            for name, each in kind.obstacles.items()
            if each.allowed
        ]
        alone = [name for _, kind, name in found if len(kind.plugins) == 1]
        return list(dict.fromkeys([name for is_fixed, _, name in found if is_fixed] + alone))

    def _confined(self, outer: Obstacle, inside: Sequence[_NodeGroup]) -> Obstacle:
        """Describe a pod that is restricted to some nodes, and does not fit on those either.

        *outer* is the restriction, such as a node selector, and *inside* are the node groups that satisfy it. A result
        reads like "it needs a node with the label disk=ssd, but no such node has 4 CPU free".
        """
        rows = _rows(inside)
        is_pinned = outer.because.kind == "pinned"
        daemon_node = self._node_of_daemon(rows) if is_pinned else ""
        words = OWN_NODE if daemon_node else _words_within(outer, self._table.name(int(rows[0])))
        inner = self._among(inside, len(rows), words)
        lack = inner.because
        because = replace(lack, kind=outer.because.kind, subject=outer.because.subject)
        if daemon_node:
            return replace(self._on_own_node(inner, daemon_node, rows.item()), because=because)
        if lack.kind in ("pieces", "full") and all(kind.plugins == [FIT] for kind in inside):
            advice = "lower the request, or make room there" if is_pinned else inner.advice
            return Obstacle(because, outer.allowed + self._shortage_among(outer, lack, rows), advice, more=outer.more)
        joint = "and" if len(rows) == 1 and not inner.omits_nodes else "and there"
        clause = f"{outer.allowed}, {joint} {inner.clause}"
        return Obstacle(because, clause, inner.advice, more=(*outer.more, *inner.more), blames=inner.blames)

    def _shortage_among(self, outer: Obstacle, lack: Because, rows: Rows) -> str:
        """Continue the sentence ``outer.allowed`` with the resource that the allowed nodes, *rows*, *lack*."""
        resource = lack.resource
        asked = lack.asked or 0
        most = lack.largest or 0
        node = "such node" if outer.because.is_any("label", "affinity") else "node there"
        if len(rows) > 1:
            at_most = f" ({quantity_like(resource, most, asked)} at most)" if most else ""
            return f", but no {node} has {amount_text(resource, asked)} free{at_most}"
        free = amount_like(resource, most, asked) if most else f"no {resource_text(resource)}"
        shortage = f"has {free} free, and the pod requests {amount_text(resource, asked)}"
        name = self._table.name(rows.item())
        if outer.last_allowed == name:
            return f", which {shortage}"
        return f", but the only {node}{f', {name},' if self._viewer.sees_nodes else ''} {shortage}"

    def _on_own_node(self, inner: Obstacle, node: str, row: int) -> Obstacle:
        is_enabled = self._cluster.preemptions.is_enabled
        found = on_own_node(inner, node, may_preempt=self._may_preempt(row), is_preemption_enabled=is_enabled)
        if inner.because.kind == "port" and not self._viewer.sees_nodes:
            return replace(found, advice=advice_on_daemon_port(self.verdicts.pod.pod, inner.because.subject))
        return found

    def _may_preempt(self, row: int) -> bool:
        return bool(evictable(self._cluster, Preemptor.of(self.verdicts.pod), list(self._table.pods(row).values())))

    def _among(self, kinds: Sequence[_NodeGroup], total: int, words: NodeWords = WHOLE_CLUSTER) -> Obstacle:
        """Describe why the node group that comes closest to fitting the pod, ``kinds[0]``, rejects it.

        If several plugins reject that group, the main cause is the plugin that rejects the most nodes in all *kinds*.
        A limit that the pod exceeds even alone precedes rules about other pods. The others become a detail.
        *total* is the node count for which the text says "all nodes".
        """
        first = kinds[0]
        by_count = sorted(first.plugins, key=lambda it: -sum(len(kind.rows) for kind in kinds if it in kind.statuses))
        exceeded = self._exceeded_plugin(kinds) if self._depends_on_pods(first, by_count[0]) else ""
        plugin, *others = sorted(by_count, key=lambda each: each != exceeded)
        status = first.statuses[plugin]
        if plugin == FIT:
            suitable = [kind for kind in kinds if FIT in kind.statuses and set(kind.plugins) <= set(first.plugins)]
            statuses = [kind.statuses[FIT] for kind in suitable]
            found = self._free_resources.obstacle(statuses, _rows(suitable), total, words)
        else:
            is_everywhere = plugin != _TAINTS and all(kind.statuses.get(plugin) == status for kind in kinds)
            found = self._obstacles.of(status, _rows(kinds) if is_everywhere else first.rows, total, words)
        if others:
            also = listed(f"{name} ({self._detail(first, name) or first.statuses[name].message})" for name in others)
            return replace(found, more=(*found.more, f"also in the way: {also}"))
        if plugin not in (FIT, _TAINTS, _CORDONS):
            return self._with_second_rule(found, kinds, total)
        return self._with_closed_nodes(found, kinds, total)

    def _depends_on_pods(self, kind: _NodeGroup, plugin: str) -> bool:
        """Return True if the advice for the *plugin*'s rejection may be to remove pods, or to add an equal node."""
        is_affinity = plugin != FIT and kind.obstacles[plugin].because.kind == "affinity"
        return plugin not in self._node_filters and not is_affinity

    def _exceeded_plugin(self, kinds: Sequence[_NodeGroup]) -> str:
        """Return the plugin whose limit the pod exceeds on all nodes that are as open to it as ``kinds[0]``, or ""."""
        first = kinds[0]
        open_kinds = [kind for kind in kinds if self._node_filters.intersection(kind.plugins) <= set(first.plugins)]
        rows = _rows(open_kinds)
        short = {name for kind in open_kinds for name in short_resources(kind.statuses.get(FIT, Status()))}
        if FIT in first.plugins and self._free_resources.exceeds(list(short), rows):
            return FIT
        return next((each for each in first.plugins if self._obstacles.exceeds(each, rows)), "")

    def _with_second_rule(self, found: Obstacle, kinds: Sequence[_NodeGroup], total: int) -> Obstacle:
        """Add to the cause *found*, which is about ``kinds[0]``, the one rule that excludes the next closest nodes."""
        near = (kind for kind in kinds[1:] if len(kind.plugins) == 1 and not kind.distance.is_ruled_out)
        second = next(near, None)
        if second is None or second.statuses[second.plugins[0]] == kinds[0].statuses[kinds[0].plugins[0]]:
            return found
        (plugin,) = second.plugins
        nodes = Share(len(second.rows), total)
        subject = self._obstacles.subject(second.rows, nodes)
        if plugin == FIT:
            short = listed(map(resource_text, short_resources(second.statuses[FIT])))
            lack = f"too little free {short}" if short else "reached the limit of pods"
            return replace(found, clause=f"{found.clause}, and {subject} {nodes.verb('has', 'have')} {lack}")
        other = self._obstacles.of(second.statuses[plugin], second.rows, total)
        if other.because.kind == "affinity":
            lack = f"{nodes.verb('lacks', 'lack')} the pod with {other.because.subject} that its affinity requires"
            return replace(found, clause=f"{found.clause}, and {subject} {lack}")
        clause = f"{found.clause}, and {other.clause}"
        return replace(found, clause=clause, more=(*found.more, *other.more), quote=f"{found.quote} {other.quote}")

    def _with_closed_nodes(self, found: Obstacle, kinds: Sequence[_NodeGroup], total: int) -> Obstacle:
        """Add to the cause *found* a remark on further nodes that only a taint or a cordon rules out.

        The main cause is about the node group ``kinds[0]``. For example, if that group is full, the remark mentions the
        cordoned nodes on which the pod would fit. Add nothing if that group has several obstacles, or one of
        another type.
        """
        near = [kind for kind in kinds if len(kind.plugins) == 1 and not kind.distance.is_ruled_out]
        short = [kind for kind in near if kind.plugins == [FIT]]
        closed = [kind for kind in near if kind.plugins[0] in (_TAINTS, _CORDONS)]
        if kinds[0] not in (*short, *closed):
            return found
        nearest = {kind.plugins[0]: kind for kind in reversed(closed)}  # one of each, so a taint hides no cordon
        clauses = {
            plugin: self._obstacles.of(kind.statuses[plugin], kind.rows, total).clause
            for plugin, kind in sorted(nearest.items())
            if kind is not kinds[0]
        }
        if not clauses:
            return found
        remark = "; ".join(clauses.values())
        return replace(found, more=(*found.more, remark), cordon_remark="" if _TAINTS in clauses else remark)


def survey_of(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer) -> Survey:
    """Run the filters for a pending pod, and compare it with empty nodes if attachments or devices are short."""
    verdicts = dry_runs.verdicts(pod)
    if not has_limit_rejections(verdicts):
        return Survey(dry_runs, verdicts, viewer)
    exceeded = exceeded_nodes(dry_runs, verdicts)
    return Survey(dry_runs, dry_runs.verdicts(pod), viewer, exceeded)


def _words_within(outer: Obstacle, first_node: str) -> NodeWords:
    """Return the words for the nodes to which the restriction *outer* confines a pod. *first_node* is one of them."""
    if outer.because.kind == "pinned":
        return NodeWords(only_node="that node", add_node="name another node", add_qualified_node="pin it to a node")
    if outer.because.kind in ("label", "affinity"):
        only_node = "the only such node"
    else:
        only_node = "that node" if outer.last_allowed == first_node else "the only node there"
    return NodeWords(only_node=only_node, add_node="add a node there", add_qualified_node="add a suitable node")


def _distance_for_cause(kind: _NodeGroup) -> _Distance:
    """Return a sort key for node groups that ranks nodes later if a taint dedicates them to other pods.

    The exception is a pod with a mismatched toleration for that taint's key, which was probably meant to run there.
    """
    taint = kind.obstacles.get(_TAINTS)
    is_dedicated = taint is not None and taint.is_dedicated and not taint.more
    return kind.distance._replace(is_closed=kind.distance.is_closed or is_dedicated)


def _has_only_cordon_taint(obstacles: dict[str, Obstacle]) -> bool:
    """Return True if the nodes are cordoned, and their only untolerated taint is the one that comes with a cordon."""
    return _CORDONS in obstacles and _TAINTS in obstacles and obstacles[_TAINTS].detail == CORDON.key


def _rows(kinds: Sequence[_NodeGroup]) -> Rows:
    return np.concatenate([kind.rows for kind in kinds])
