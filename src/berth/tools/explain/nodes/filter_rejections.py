"""Describes why a Filter plugin rejected some nodes, naming the taints, labels, ports, pods or volumes involved.

For example, "didn't have free ports" becomes "host port 80 is taken on 3 nodes, by pods of ingress". This module
only describes the plugins' results. A rejection that it does not recognize is quoted unchanged.
"""

import math
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from itertools import islice
from typing import Final, NamedTuple

import msgspec
import numpy as np
from msgspec.structs import replace

from berth.api.node import Taint
from berth.api.node_selectors import CompiledNodeSelector, Term, compile_node_selector
from berth.api.quantity import value
from berth.api.requests import MEMORY, quantity_text
from berth.api.selectors import IN, Requirement, Selector
from berth.api.storage import OLD_ZONE, STORAGE, ZONE, PersistentVolume
from berth.contrib.numa.plugin import NodeResourceTopologyMatch
from berth.core.cluster.columns import ABSENT, Rows, distinct
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import CSI_NODE, CSI_STORAGE_CAPACITY
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.volumes import claims_of
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.status import Code, Status
from berth.core.plugins import (
    node_affinity,
    node_ports,
    node_unschedulable,
    taint_toleration,
    volume_restrictions,
    volume_zone,
)
from berth.core.plugins.helpers.node_selection import selector_mask
from berth.core.plugins.inter_pod_affinity import plugin as pod_affinity
from berth.core.plugins.node_volume_limits import plugin as volume_limits
from berth.core.plugins.pod_topology_spread import plugin as spread
from berth.core.plugins.pod_topology_spread.constraints import Constraint
from berth.core.plugins.pod_topology_spread.hard_constraints import UNEVEN
from berth.core.plugins.volume_binding import plugin as volume_binding
from berth.core.plugins.volume_binding.volume_search import BIND_CONFLICT, NODE_CONFLICT, NOT_ENOUGH_SPACE
from berth.core.scheduling.dry_run_verdicts import Verdicts
from berth.core.scheduling.exports_for_tools import left_out
from berth.tools.explain.document import Because
from berth.tools.explain.facts import taints as taint_words
from berth.tools.explain.facts.awaited_daemon_sets import awaited_daemon_sets
from berth.tools.explain.facts.claim_facts import no_provisioner, unsuitable_volume
from berth.tools.explain.formatting import (
    HOSTNAME,
    ON_HOST_NETWORK,
    OTHER_TEAM,
    WHOLE_CLUSTER,
    NodeWords,
    Share,
    Viewer,
    counted,
    domain_noun,
    last_listed,
    listed,
    names_one_node,
    requirement_text,
    selector_text,
    taint_text,
    workload_of,
)
from berth.tools.explain.kinds import Culprit
from berth.tools.explain.messages.last_attempt import advice_on_plugin
from berth.tools.explain.messages.rare_rejections import rare_rejection
from berth.tools.explain.nodes.empty_nodes import DEVICES, VOLUME_LIMITS, ExceededNodes
from berth.tools.explain.spelling import nearest_name
from berth.v1 import Pod as PodView

_MOST_READ: Final = 32  # rules of a pod, nodes, or values of a label; there may be thousands
_MOST_PODS_READ: Final = 5000  # scheduling pauses during the scan
_PAIR: Final = 2
_ON_UNNAMED_SPLIT_VOLUMES: Final = "create its volumes in one place, with a WaitForFirstConsumer StorageClass"
_NUMA: Final = "NodeResourceTopologyMatch"
_POOL_LABELS: Final = (
    "karpenter.sh/nodepool",
    "eks.amazonaws.com/nodegroup",
    "cloud.google.com/gke-nodepool",
    "kubernetes.azure.com/agentpool",
    "agentpool",
)


class Obstacle(msgspec.Struct, frozen=True):
    """One reason why a pod cannot be scheduled, with advice. The strings are lowercase and have no final period.

    Attributes:
        because: the reason in machine-readable form.
        clause: the reason as text, such as ``3 nodes are cordoned``.
        advice: how to remove this obstacle. Other obstacles may remain.
        detail: a short form for the output's table of nodes.
        allowed: names the remaining nodes if the rule restricts the pod, as in ``it may only run on node-1``.
        more: details that are shown after the cause and the remedy.
        node, is_settled, blames: as in `Finding`.
        last_allowed: the node with whose name *allowed* ends, if any, so that "which has" can follow.
        quote: the part of the scheduler's message that *clause* contains or rewords.
        cordon_remark: the entry of *more* that only says that other nodes are cordoned.
        omits_nodes: *clause* does not name or count the rejected nodes, as in ``no node has 4 CPU free``.
        is_dedicated: a taint dedicates the nodes to other pods.
        blames_cordon: the job lacks devices only because nodes are cordoned.
        wait_until_s: the time until which *advice* says to wait. Set it with `timed_waits.with_timed_wait`.
    """

    because: Because
    clause: str
    advice: str
    detail: str = ""
    allowed: str = ""
    more: tuple[str, ...] = ()
    node: str = ""
    is_settled: bool = False
    last_allowed: str = ""
    quote: str = ""
    cordon_remark: str = ""
    omits_nodes: bool = False
    is_dedicated: bool = False
    blames_cordon: bool = False
    wait_until_s: float = math.inf
    blames: Culprit = ""


class _Place(NamedTuple):
    """Where a volume is.

    Attributes:
        text: such as ``in zone a`` or ``on node-1``.
        last_node: the node with whose name *text* ends, if any.
        hidden_values: the zones or nodes that *text* only counts, because the user may not see nodes.
    """

    text: str
    last_node: str = ""
    hidden_values: frozenset[str] = frozenset()


class Obstacles:
    """Turns one pod's Filter rejections into readable causes. Use it only inside ``with dry_runs.asking()``."""

    def __init__(self, dry_runs: DryRunScheduler, verdicts: Verdicts, viewer: Viewer, exceeded: ExceededNodes) -> None:
        self._exceeded = exceeded
        self._cluster = dry_runs.cluster
        self._table = verdicts.table
        self._viewer = viewer
        self._verdicts = verdicts
        self._pod = verdicts.pod
        self._namespace = verdicts.pod.pod.metadata.namespace
        self._operators = dry_runs.features.gates.enabled("TaintTolerationComparisonOperators")
        self._by_reason: dict[str, Callable[[Rows, Share], Obstacle | None]] = {
            node_unschedulable.REASON: self._cordon,
            taint_toleration.REASON: self._taint,
            node_affinity.REASON_POD: self._label,
            left_out(frozenset({"NodeAffinity"})).message: self._pin,
            node_ports.REASON: self._port,
            spread.REASON: self._spread,
            spread.REASON_MISSING_LABEL: self._topology_label,
            pod_affinity.REASON_AFFINITY: self._affinity,
            pod_affinity.REASON_ANTI_AFFINITY: self._anti_affinity,
            pod_affinity.REASON_EXISTING_ANTI_AFFINITY: self._existing_anti_affinity,
            volume_binding.REASONS[NODE_CONFLICT]: self._volume,
            volume_binding.REASONS[BIND_CONFLICT]: self._no_volume,
            volume_binding.REASONS[NOT_ENOUGH_SPACE]: self._no_space,
            volume_zone.REASON: self._volume_zone,
            volume_limits.REASON: self._volume_limit,
            volume_restrictions.REASON_CLAIM: _claim_in_use,
            "resourceclaim not available on the node": _allocated_elsewhere,
            "cannot allocate all claims": self._devices,
        }

    def of(self, status: Status, rows: Rows, total: int, words: NodeWords = WHOLE_CLUSTER) -> Obstacle:
        """Describe why a Filter plugin rejected some nodes with *status*, as in "3 nodes are cordoned", and add advice.

        *rows* are the indexes of these nodes in the node table. If they are all *total* nodes, the text says "all 3
        nodes".
        """
        nodes = Share(len(rows), total, words)
        describe = self._by_reason.get("".join(status.reasons[:1]))
        traits = self._verdicts.profile.traits.get(status.plugin)
        is_in_tree = not (traits and traits.is_users)
        found = describe(rows, nodes) if describe and is_in_tree else None
        if found:
            return found
        if status.plugin == _NUMA and status.message.startswith("cannot align "):
            return self._uneven_zones(rows, nodes) or _numa_zones(
                nodes, is_hopeless=status.code is not Code.UNSCHEDULABLE
            )
        clause = f"the plugin {status.plugin} rejects {nodes}: {status.message}"
        advice = f"provide a node that {status.plugin} accepts"
        if rare := rare_rejection(status.message, status.plugin):
            clause = rare.cause.format(nodes=nodes)
            advice = rare.advice
        advice = advice_on_plugin(status.message, advice)
        if daemon_sets := awaited_daemon_sets(self._verdicts, status.plugin, rows, self._viewer):
            clause = f"{nodes} {nodes.verb('keeps', 'keep')} room for {daemon_sets}"
            return Obstacle(Because("plugin", subject=status.plugin), clause, advice, f"room for {daemon_sets}")
        return Obstacle(Because("plugin", subject=status.plugin), clause, advice, quote=status.message)

    def exceeds(self, plugin: str, rows: Rows) -> bool:
        """Return True if the *plugin* would reject all these nodes even if they ran only their DaemonSets."""
        return self._exceeded.get(plugin, frozenset()).issuperset(rows.tolist())

    def untolerated(self, taints: tuple[Taint, ...]) -> str:
        return listed(dict.fromkeys(map(taint_text, self._untolerated_taints(taints))))

    def _untolerated_taints(self, taints: tuple[Taint, ...]) -> list[Taint]:
        tolerations = self._pod.tolerations
        return [
            each for each in taints if taint_toleration.has_untolerated_taint(tolerations, (each,), self._operators)
        ]

    def subject(self, rows: Rows, nodes: Share) -> str:
        """Return "node n1" if *rows* has one of several nodes and the user may see it, or else a count of *nodes*."""
        is_named = len(rows) == 1 < nodes.total and self._viewer.sees_nodes
        return f"node {self._table.name(rows.item())}" if is_named else str(nodes)

    def _sentence_start(self, rows: Rows, nodes: Share) -> str:
        """Return the start of a sentence about the rejected nodes with the table indexes *rows*.

        The text is "3 nodes have enough free resources, but" if that sets them apart from others, or else "3 nodes".
        """
        short = self._verdicts.codes.get("NodeResourcesFit")
        has_free_resources = short is None or not short[self._verdicts.rows.searchsorted(rows)].any()
        subject = self.subject(rows, nodes)
        if has_free_resources and nodes.count < nodes.total:
            return f"{subject} {nodes.verb('has', 'have')} enough free resources, but"
        return subject

    def _cordon(self, rows: Rows, nodes: Share) -> Obstacle:
        clause = f"{self._sentence_start(rows, nodes)} {nodes.verb('is', 'are')} cordoned"
        advice = "uncordon a node" if self._viewer.sees_nodes else "ask a cluster admin to uncordon a node"
        return Obstacle(Because("cordon"), clause, advice, "cordoned")

    def _taint(self, rows: Rows, nodes: Share) -> Obstacle:
        column = self._table.taints
        start = self._sentence_start(rows, nodes)
        by_node = [column.values[code] for code in distinct(column.codes_of(rows)).tolist()]
        meaning = taint_words.meaning_of(list(map(self._untolerated_taints, by_node)))
        is_dedicated = meaning is taint_words.KEPT
        if not self._viewer.sees_nodes:
            clause = f"{start} {meaning.predicate(nodes, 'a taint')}"
            return Obstacle(
                Because("taint"), clause, meaning.tenant_advice or meaning.advice, is_dedicated=is_dedicated
            )
        text = listed(sorted(set(map(self.untolerated, by_node))), "or")
        first = self._untolerated_taints(column.get(rows[0]))
        clause = f"{start} {meaning.predicate(nodes, f'the taint {text}')}"
        if text == self._viewer.outage_taint:
            clause = f"{start} {nodes.verb('is', 'are')} out of service"
        if condition := taint_words.condition_text(
            self._table.node(rows.item(0)), taint_words.conditions_behind(first)
        ):
            clause += f"; node {condition}"
        more = tuple(filter(None, [taint_words.near_miss(first, self._pod.pod.spec.tolerations[:_MOST_READ])]))
        because = Because("taint", subject=text)
        return Obstacle(because, clause, meaning.advice, text, more=more, is_dedicated=is_dedicated)

    def _label(self, rows: Rows, nodes: Share) -> Obstacle:
        required = self._pod.required_node_affinity
        rules = [Requirement(key, IN, frozenset((value,))) for key, value in required.labels[:_MOST_READ]]
        if required.selector and len(required.selector.terms) == 1:
            rules += required.selector.terms[0].labels[:_MOST_READ]
        matches = {rule: len(self._matching(rule, self._verdicts.rows)) for rule in rules}
        unmet = min(
            (each for each in rules if not len(self._matching(each, rows))), key=matches.__getitem__, default=None
        )
        advice = "correct its node selector or affinity, or label a node"
        others, only_name = self._accepted_by("NodeAffinity")
        if unmet is None:
            clause = f"{nodes} {nodes.verb('fails', 'fail')} to match its node selector and affinity as a whole"
            allowed = f"it may only run on {others}"
            return Obstacle(Because("label"), clause, advice, allowed=allowed, last_allowed=only_name)
        text = requirement_text(unmet)
        wanted = f"the label {text}" if unmet.operator in (IN, "Exists") else f"labels that match {text}"
        clause = f"{nodes} {nodes.verb('lacks', 'lack')} {wanted}"
        if not matches[unmet]:
            clause = f"{nodes.words.none_has} {wanted}{self._similar(unmet)}"
        because = Because("pinned" if unmet.key == HOSTNAME and unmet.operator == IN else "label", subject=text)
        allowed = f"it may only run on {others}" if because.kind == "pinned" else f"it needs a node with {wanted}"
        is_empty_pool = not matches[unmet] and unmet.key in _POOL_LABELS and unmet.operator == IN
        more = ("that pool may exist, and have no nodes at the moment",) if is_empty_pool else ()
        return Obstacle(
            because,
            clause,
            advice,
            f"needs {text}",
            allowed,
            more,
            last_allowed=only_name if because.kind == "pinned" else "",
            omits_nodes=not matches[unmet],
        )

    def _matching(self, rule: Requirement, rows: Rows) -> Rows:
        return rows[selector_mask(self._table, CompiledNodeSelector((Term((rule,)),)), rows)]

    def _similar(self, rule: Requirement) -> str:
        """Return a hint at an existing node label that resembles the unmet label *rule*, such as ``3 nodes have a=b``.

        Return "" if no label key is similar, the operator is not ``In``, or the user may not see nodes.
        """
        if not self._viewer.sees_nodes or rule.operator != IN:
            return ""
        labels = [self._table.node(row).metadata.labels for row in self._verdicts.rows.tolist()]
        keys = sorted({key for each in labels[:_MOST_READ] for key in each})
        key = rule.key if self._table.has_label(rule.key) else nearest_name(rule.key, keys)
        counts = Counter(each[key] for each in labels if key in each)
        if not counts:
            return ""
        wanted = min(rule.values)
        value = wanted if wanted in counts else nearest_name(wanted, counts) or counts.most_common(1)[0][0]
        return f"; {counted(counts[value], 'node')} {'has' if counts[value] == 1 else 'have'} {key}={value}"

    def _accepted_by(self, plugin: str) -> tuple[str, str]:
        """Describe the nodes that a plugin accepts. Also return the node's name if the description is that name."""
        rows = self._verdicts.rows[self._verdicts.codes[plugin] == 0]
        if len(rows) != 1:
            return f"{len(rows)} nodes", ""
        names = [self._table.name(rows.item())]
        return self._viewer.nodes(names), self._viewer.last_node(names)

    def _pin(self, _rows: Rows, nodes: Share) -> Obstacle:
        selector = self._pod.required_node_affinity.selector
        fields = (field for term in (selector.terms if selector else ()) for field in term.fields)
        names = sorted({field.value for field in fields if field.operator == IN})
        text = listed(names, "or")
        allowed = f"it may only run on {text}"
        return Obstacle(
            Because("pinned", subject=text),
            f"its node affinity rules out {nodes}",
            "name another node",
            f"pinned to {text}",
            allowed,
            last_allowed=last_listed(names) or "",
        )

    def _port(self, rows: Rows, nodes: Share) -> Obstacle | None:
        wanted = node_ports.WantedPorts(self._pod.host_ports)
        taken = {each.port for row in rows.tolist() for each in wanted.conflicts(self._table.ports(row))}
        users = (pod.pod for pod in self._pods_on(rows[:_MOST_READ]) if wanted.conflicts(pod.host_ports))
        by = listed(sorted({self._viewer.workload(pod, self._namespace) for pod in users}))
        if not by:
            return None
        ports = listed(map(str, sorted(taken)), "or")
        by = f"{'for example ' * (len(rows) > _MOST_READ)}by {by}"
        clause = f"host port {ports} is taken on {self.subject(rows, nodes)}, {by}"
        detail = f"port {ports} is taken {by}"
        advice = "use another host port" + ON_HOST_NETWORK * self._pod.pod.spec.host_network
        return Obstacle(Because("port", subject=ports), clause, advice, detail)

    def _pods_on(self, rows: Rows) -> Iterator[PodInfo]:
        return (pod for row in rows.tolist() for pod in self._table.pods(row).values())

    def _spread(self, rows: Rows, nodes: Share) -> Obstacle | None:
        for each in self._verdicts.state.read(spread.HARD_STATE)[:_MOST_READ]:
            rule = each.constraint
            eligible = each.domains
            if not len(eligible.rows) or (each.filter(self._pod, NodeView(rows), self._table) != UNEVEN).all():
                continue
            values = self._table.label(rule.topology_key).values
            noun = domain_noun(rule.topology_key)
            counts = [
                count for _, count in sorted((values[code], each.matching.item(code)) for code in eligible.present)
            ]
            pods = f"with {selector_text(rule.selector)}"
            if len(counts) < rule.min_domains:
                limit = f"each {noun} may have only {counted(rule.max_skew, 'pod')} {pods}"
                skew = f"{limit} until there are {rule.min_domains} {noun}s (minDomains), and there are {len(counts)}"
            else:
                by_name = {values[code] or "": each.matching.item(code) for code in eligible.present}
                skew = self._skew_text(rule, by_name)
            codes = distinct(eligible.codes[each.filter(self._pod, NodeView(eligible.rows), self._table) == 0])
            domains = [values[code] or "" for code in codes.tolist()]
            others = self._viewer.domains(rule.topology_key, domains)
            return Obstacle(
                Because("spread", subject=rule.topology_key),
                f"its spread constraint rules out {self.subject(rows, nodes)}",
                f"raise maxSkew, or {nodes.words.add_qualified_node} in a {noun} with fewer pods",
                f"another pod would exceed maxSkew {rule.max_skew} of its spread constraint",
                f"its spread constraint allows only {others}" if len(codes) else "",
                (skew,),
                last_allowed=self._viewer.last_node(domains) if names_one_node(rule.topology_key) else "",
            )
        return None

    def _skew_text(self, rule: Constraint, counts: dict[str, int]) -> str:
        """Compare the fullest domain of a spread constraint with the emptiest. *counts* has the pods by domain."""
        noun = domain_noun(rule.topology_key)
        full = max(sorted(counts), key=counts.__getitem__)
        empty = min(sorted(counts), key=counts.__getitem__)
        pods = f"{counted(counts[full], 'pod')} with {selector_text(rule.selector)}"
        fewest = counts[empty] or "none"
        if not self._viewer.sees_nodes or full == empty:
            return f"one {noun} has {pods} and the emptiest has {fewest}, and maxSkew is {rule.max_skew}"
        result = f"another pod {'on' if noun == 'node' else f'in {noun}'} {full} would exceed maxSkew {rule.max_skew}"
        return f"{noun} {full} has {pods} and {noun} {empty} has {fewest}, so {result}"

    def _topology_label(self, rows: Rows, nodes: Share) -> Obstacle:
        keys = {each.constraint.topology_key for each in self._verdicts.state.read(spread.HARD_STATE)}
        text = listed(sorted(key for key in keys if ABSENT in self._table.label(key).codes_of(rows)), "or")
        clause = f"{nodes} {nodes.verb('lacks', 'lack')} the label {text}, by which it must be spread"
        return Obstacle(Because("spread", subject=text), clause, "label the nodes", f"no label {text}")

    def _affinity(self, rows: Rows, nodes: Share) -> Obstacle:
        state = self._verdicts.state.read(pod_affinity.REQUIRED_STATE)
        selectors = [each.selector for _, each in state.required[:_MOST_READ]]
        pods = listed(dict.fromkeys(map(selector_text, selectors)))
        domain = listed(map(domain_noun, state.affinity))
        need = f"it must run {'on' if domain == 'node' else 'in'} the same {domain} as a pod with {pods}"
        omits_nodes = True
        if unknown := next((key for key in state.affinity if not self._table.has_label(key)), ""):
            lack = f"{nodes.words.none_has} the label {unknown}"
            advice = "correct the topology key"
        elif any(sums.any() for sums in state.affinity.values()):
            lack = f"{self.subject(rows, nodes)} {nodes.verb('has', 'have')} none"
            advice = f"start a pod with {pods} there"
            omits_nodes = False
        elif self._runs_in_other_namespace(selectors):
            lack = "such pods run only in namespaces that its affinity does not cover"
            advice = "name the namespace of such a pod in the rule, or start one here"
        else:
            lack = "no such pod runs"
            advice = f"start a pod with {pods}, or correct the labels in its affinity"
        detail = f"the {domain} has no pod with {pods}"
        because = Because("affinity", subject=pods)
        return Obstacle(because, f"{need}, but {lack}", advice, detail, need, omits_nodes=omits_nodes)

    def _runs_in_other_namespace(self, selectors: list[Selector]) -> bool:
        pods = (each.pod.metadata for each in islice(self._pods_on(self._verdicts.rows), _MOST_PODS_READ))
        others = (each for each in pods if each.namespace != self._namespace)
        matching = (each for each in others if all(selector.matches(each.labels) for selector in selectors))
        return any(self._viewer.sees_namespace(each.namespace) for each in matching)

    def _anti_affinity(self, rows: Rows, nodes: Share) -> Obstacle | None:
        state = self._verdicts.state.read(pod_affinity.REQUIRED_STATE)
        if state.selected:  # a pod with many terms has no per-term pod counts to inspect
            return None
        table = self._table
        hit = [
            (key, each)
            for key in state.anti_affinity
            for each in state.required_anti[key]
            if table.domain_sums(key, table.pod_counts.column(each))[table.label(key).codes_of(rows)].any()
        ]
        if not hit:
            return None
        pods = listed(dict.fromkeys(selector_text(each.selector) for _, each in hit), "or")
        domain = listed(dict.fromkeys(domain_noun(key) for key, _ in hit), "or")
        verb = nodes.verb("runs", "run") if domain == "node" else f"{nodes.verb('shares', 'share')} a {domain} with"
        clause = f"{self.subject(rows, nodes)} already {verb} a pod with {pods}, which its anti-affinity forbids"
        advice = f"{nodes.words.add_domain(domain)}, or make the anti-affinity preferred"
        return Obstacle(Because("anti-affinity", subject=pods), clause, advice, f"the {domain} has a pod with {pods}")

    def _existing_anti_affinity(self, rows: Rows, nodes: Share) -> Obstacle | None:
        state = self._verdicts.state.read(pod_affinity.REQUIRED_STATE)
        for key, sums in state.existing_anti_affinity.items():
            codes = self._table.label(key).codes
            domain = codes[rows[0]]
            if not sums[domain]:
                continue
            for pod in self._pods_on(np.flatnonzero(codes == domain)):
                if pod.affinity_terms.required_anti and key in state.carriers([pod]):
                    return self._rejected_by(pod, key, state.namespace_labels, rows, nodes)
        return None

    def _rejected_by(
        self, other: PodInfo, key: str, namespace_labels: Mapping[str, str], rows: Rows, nodes: Share
    ) -> Obstacle:
        """Describe how the anti-affinity of the running pod *other*, with the topology *key*, rules out *nodes*."""
        because = Because("anti-affinity")
        name = self._viewer.workload_name(other.pod, self._namespace)
        subject = self.subject(rows, nodes)
        detail = f"the anti-affinity of {name}"
        if name == OTHER_TEAM:  # its selector is hidden too
            advice = "ask a cluster admin which of its labels that anti-affinity matches"
            return Obstacle(because, f"{detail} rules out {subject}", advice, detail)
        labels = self._pod.pod.metadata.labels
        terms = (each for each in other.affinity_terms.required_anti if each.topology_key == key)
        selector = next(each.selector for each in terms if each.matches(self._namespace, labels, namespace_labels))
        matched = selector_text(selector)
        clause = f"{detail} rejects pods with {matched}, which rules out {subject}"
        keys = (each.key for each in (selector.requirements or ())[:_MOST_READ] if each.key in labels)
        label = listed((f"{each}={labels[each]}" for each in keys), "or")
        if name == workload_of(self._pod.pod):
            advice = f"let the rollout stop an old pod first, or {nodes.words.add_domain(domain_noun(key))}"
            return Obstacle(because, clause, advice, detail)
        advice = f"narrow the anti-affinity of {name}"
        if label:
            advice = f"remove the label {label} from this pod, or {advice}"
        return Obstacle(because, clause, advice, detail, blames="other-anti-affinity")

    def _volumes(self) -> dict[str, PersistentVolume | None]:
        """Return the volumes of the pod, by the names of their claims."""
        uses = islice(claims_of(self._pod.pod, self._pod.volumes), _MOST_READ)
        claims = filter(None, (self._cluster.assumed_claims.get(use.name, self._namespace) for use in uses))
        return {each.metadata.name: self._cluster.assumed_volumes.get(each.spec.volume_name) for each in claims}

    def _volume(self, rows: Rows, nodes: Share) -> Obstacle | None:
        places = {}
        for volume in filter(None, self._volumes().values()):
            required = volume.spec.node_affinity.required if volume.spec.node_affinity else None
            if required and not selector_mask(self._table, selector := compile_node_selector(required), rows).all():
                rules = [rule for term in selector.terms for rule in term.labels if rule.operator == IN]
                if volume.spec.csi and (lacking := self._without_driver(volume.spec.csi.driver, rules)):
                    return replace(lacking, because=Because("volume", subject=volume.metadata.name))
                places[volume.metadata.name] = _joined(
                    [self._place(each.key, *each.values) for each in rules], "or" if len(selector.terms) > 1 else "and"
                )
        return _confined_by_volumes(places, nodes, self._viewer)

    def _without_driver(self, driver: str, rules: list[Requirement]) -> Obstacle | None:
        """Return the cause that the volume's CSI driver is missing on some nodes, or None.

        The driver counts as missing if nodes match the volume's zone or host, but lack the driver's topology label.
        """
        every = self._verdicts.rows
        for rule in (rule for rule in rules if rule.key != HOSTNAME and not len(self._matching(rule, every))):
            there = self._matching(replace(rule, key=HOSTNAME if names_one_node(rule.key) else ZONE), every)
            if len(there):
                names = self._viewer.nodes(list(map(self._table.name, there.tolist())))
                clause = f"its volume needs the label {rule.key}, which is missing on {names}"
                advice = f"check that the driver {driver} runs there"
                return Obstacle(Because("volume"), clause, advice, clause, omits_nodes=True)
        return None

    def _volume_zone(self, _rows: Rows, nodes: Share) -> Obstacle | None:
        volumes = (each.metadata for each in self._volumes().values() if each)
        zones = {each.name: each.labels.get(ZONE) or each.labels.get(OLD_ZONE) for each in volumes}
        places = {name: self._place(ZONE, zone) for name, zone in zones.items() if zone}
        return _confined_by_volumes(places, nodes, self._viewer)

    def _place(self, key: str, *values: str) -> _Place:
        place = f"{'on' if names_one_node(key) else 'in'} {self._viewer.domains(key, values)}"
        if not self._viewer.sees_nodes:
            return _Place(place, hidden_values=frozenset(values))
        return _Place(place, self._viewer.last_node(values) if names_one_node(key) else "")

    def _no_volume(self, _rows: Rows, nodes: Share) -> Obstacle:
        unbound = [name for name, volume in self._volumes().items() if volume is None]
        claims = filter(None, (self._cluster.assumed_claims.get(name, self._namespace) for name in unbound[:1]))
        more = tuple(
            filter(
                None,
                (
                    unsuitable_volume(self._cluster, each, self._viewer) or no_provisioner(self._cluster, each)
                    for each in claims
                ),
            )
        )
        names = listed((f'"{name}"' for name in unbound), "or")
        clause = f"on {nodes}, no volume is free or can be made for its claim {names}"
        because = Because("storage", subject=names.strip('"'))
        return Obstacle(because, clause, "provide a volume that matches the claim", more=more)

    def _no_space(self, rows: Rows, nodes: Share) -> Obstacle:
        found = self._no_volume(rows, nodes)
        unbound = (name for name, volume in self._volumes().items() if volume is None and self._viewer.sees_nodes)
        for claim in filter(None, (self._cluster.assumed_claims.get(name, self._namespace) for name in unbound)):
            reports = self._cluster.objects.list(CSI_STORAGE_CAPACITY)
            sizes = (
                each.maximum_volume_size or each.capacity
                for each in reports
                if each.storage_class_name == claim.class_name
            )
            most = max(map(value, filter(None, sizes)), default=None)
            asked = claim.spec.resources.requests.get(STORAGE, "0")
            if most is not None and most < value(asked):
                free = quantity_text(MEMORY, most)
                clause = f'its claim "{claim.metadata.name}" asks for {asked}, and at most {free} are free'
                advice = "add disk space, or recreate the claim with less"
                return replace(found, clause=clause, advice=advice, omits_nodes=True)
        return found

    def _volume_limit(self, rows: Rows, nodes: Share) -> Obstacle:
        used = {each.spec.csi.driver for each in self._volumes().values() if each and each.spec.csi}
        csi_nodes = (self._cluster.objects.get(CSI_NODE, self._table.name(row)) for row in rows[:_MOST_READ].tolist())
        drivers = (driver for each in csi_nodes if each for driver in each.spec.drivers if driver.name in used)
        limits = {(each.name, each.allocatable.count) for each in drivers if each.allocatable}
        limit = "the storage driver's limit of attached volumes"
        if len(limits) == 1 and self._viewer.sees_nodes:
            ((driver, count),) = limits
            limit = limit if count is None else f"the limit of {counted(count, 'attached volume')} for {driver}"
        because = Because("plugin", subject=VOLUME_LIMITS)
        if self.exceeds(VOLUME_LIMITS, rows):
            clause = f"its own volumes exceed {limit} on {self.subject(rows, nodes)}"
            advice = "give the pod fewer volumes, or use a machine type that can attach more"
            return Obstacle(replace(because, exceeds_nodes=True), clause, advice)
        clause = f"on {self.subject(rows, nodes)}, its volumes would exceed {limit}"
        advice = f"stop or move pods that have volumes, or {nodes.words.add_node}"
        return Obstacle(because, clause, advice)

    def _devices(self, rows: Rows, nodes: Share) -> Obstacle:
        names = listed(f'"{each.resource_claim_name or each.name}"' for each in self._pod.pod.spec.resource_claims)
        wanted = f"its claim {names}" if names else "its extended resources"
        because = Because("devices", subject=names.strip('"'))
        if self.exceeds(DEVICES, rows):
            clause = f"even when empty, {nodes} {nodes.verb('has', 'have')} too few usable devices that match {wanted}"
            advice = "request fewer or other devices, or check that the DRA driver publishes them without a taint"
            return Obstacle(replace(because, exceeds_nodes=True), clause, advice)
        clause = f"{nodes} {nodes.verb('has', 'have')} too few free devices that match {wanted}"
        return Obstacle(because, clause, "free or add such devices, or request other devices")

    def _uneven_zones(self, rows: Rows, nodes: Share) -> Obstacle | None:
        plugin = getattr(self._verdicts.profile.plugins[_NUMA], "plugin", None)
        if not isinstance(plugin, NodeResourceTopologyMatch):
            return None
        if not (widths := plugin.uneven_requests(PodView(self._pod), self._table.name(rows.item(0)))):
            return None
        most = max(widths.values())
        needs = listed(f"its {name} needs {counted(count, 'zone')}" for name, count in widths.items())
        clause = f"on {nodes}, the NUMA policy restricted wants the same number of zones for all requests, but {needs}"
        small = listed(name for name, count in widths.items() if count < most)
        advice = (
            f"raise the {small} request until it needs {most} zones too, or change the kubelet's topologyManagerPolicy"
        )
        return Obstacle(Because("plugin", subject=_NUMA), clause, advice, "does not fit the NUMA zones")


def _numa_zones(nodes: Share, *, is_hopeless: bool) -> Obstacle:
    because = Because("plugin", subject=_NUMA)
    if is_hopeless:
        clause = f"its requests do not fit the NUMA zones of {nodes}, so the kubelet would reject it even when idle"
        advice = "request no more than one zone has, or change the kubelet's topologyManagerPolicy"
        return Obstacle(replace(because, exceeds_nodes=True), clause, advice, "does not fit the NUMA zones")
    clause = f"on {nodes}, too little is known to be free within the NUMA zones, so the kubelet might reject it"
    advice = "wait until other pods end and the zones are reported again, or lower the request"
    return Obstacle(because, clause, advice, "too little is free within a NUMA zone")


def _claim_in_use(_rows: Rows, _nodes: Share) -> Obstacle:
    clause = "another pod uses its claim, which has the access mode ReadWriteOncePod"
    advice = "end that pod, or use another claim"
    return Obstacle(Because("claim"), clause, advice, "its claim is in use", omits_nodes=True)


def _allocated_elsewhere(_rows: Rows, nodes: Share) -> Obstacle:
    allowed = "its ResourceClaim is allocated already, which ties it to the nodes of these devices"
    clause = f"its ResourceClaim is allocated already, and {nodes} cannot use these devices"
    return Obstacle(Because("devices"), clause, "end the claim's other pods, or use a new claim", allowed=allowed)


def _joined(places: list[_Place], joint: str) -> _Place:
    """Combine the places that the rules of one volume name. The last of them decides the fields other than the text."""
    last = last_listed(places) or _Place("")
    return last._replace(text=listed((each.text for each in places), joint))


def _confined_by_volumes(places: dict[str, _Place], nodes: Share, viewer: Viewer) -> Obstacle | None:
    texts = {each.text for each in places.values()}
    if not texts or not all(texts):
        return None
    subjects = {name: f"its volume {name}" if viewer.sees_volume(name) else "its volume" for name in places}
    text = listed(dict.fromkeys(f"{subjects[name]} is {place.text}" for name, place in places.items()))
    clause = f"{text}, which rules out {nodes}"
    advice = f"{nodes.words.add_qualified_node} there"
    if len({(each.text, each.hidden_values) for each in places.values()}) > 1:
        names_volumes = all(map(viewer.sees_volume, places))
        advice = _advice_on_split_volumes(places) if names_volumes else _ON_UNNAMED_SPLIT_VOLUMES
        if nodes.count == nodes.total:
            which = "both" if len(places) == _PAIR else "all"
            where = text if len(texts) > 1 else f"{listed(places) if names_volumes else 'they'} are in different places"
            clause = f"{nodes.words.none_has} access to {which} of its volumes: {where}"
    because = Because("volume", subject=listed(places))
    last_node = last_listed([each.last_node for each in places.values()]) or ""
    return Obstacle(because, clause, advice, text, text, last_allowed=last_node)


def _advice_on_split_volumes(places: dict[str, _Place]) -> str:
    """Advise how to bring volumes from different zones or nodes to the place that already has the most of them."""
    ((target, _),) = Counter(places.values()).most_common(1)
    others = [name for name, place in places.items() if place != target]
    staying = next(name for name in places if name not in others)
    where = f"in the same place as {staying}" if target.hidden_values else target.text
    return (
        f"copy the data of {listed(others)} to {'a new volume' if len(others) == 1 else 'new volumes'} {where}. "
        "If the volumes are still empty, recreate their claims instead, with a WaitForFirstConsumer StorageClass"
    )
