"""After any history, cached results equal the results of a search from scratch."""

import os
from collections.abc import Collection
from random import Random
from typing import Any, cast

import numpy as np
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule
from msgspec.structs import replace
from testkit.builders.objects import a_cluster, a_handle
from testkit.builders.versioned import configuration
from testkit.fakes.probe_plugins import LONELY, Busiest, Calm, Company, Lonely, Membership, Moody, Share
from testkit.generators.conflicting_pods import (
    FEW_NODES,
    KINDS,
    NODE_NAMES,
    SOUND_KINDS,
    VARIETIES,
    an_ordinary_node,
    kinds,
    named,
    named_node,
    nodes,
    sound_kinds,
)

from berth.api.meta import PodKey
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import NodeView
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import (
    FilterPlugin,
    FrameworkPlugin,
    PreFilterPlugin,
    PreScorePlugin,
    ScoreNormalizer,
    ScorePlugin,
)
from berth.core.framework.profile import Profile
from berth.core.framework.run import run_pre_filter, run_pre_score
from berth.core.framework.status import Status
from berth.core.framework.traits import traits_of
from berth.core.registry import IN_TREE
from berth.core.scheduling.profiles import Subscriptions, build_profiles
from berth.core.search.nodes.filters import CycleError
from berth.core.search.nodes.find_nodes import Found, NodeFinder, NoNodes

MINOR = "1.37"
SEED = 7
EVEN = 0.5


EXTRAS = {plugin.name: plugin for plugin in (Busiest, Calm, Company, Lonely, Membership, Moody, Share)}
IN_PLACE = ("ImageLocality", "NodeAffinity", "TaintToleration")  # in-tree plugins that may be missing


def the_profile(cluster: Cluster, extras: Collection[str], missing: Collection[str]) -> Profile:
    """Most in-tree plugins, with the probe plugins in between."""
    config = configuration(MINOR, None)
    (profile,) = build_profiles(config, a_handle(cluster, minor=MINOR), IN_TREE).values()
    Subscriptions(cluster).update(profile.plugins.values())
    more = [EXTRAS[name](cluster) for name in sorted(extras)]

    def mixed[P: FrameworkPlugin](plugins: tuple[P, ...], point: type) -> tuple[P, ...]:
        own = tuple(plugin for plugin in plugins if plugin.name not in missing)
        middle = len(own) // 2
        return (*own[:middle], *(cast("P", plugin) for plugin in more if isinstance(plugin, point)), *own[middle:])

    score = mixed(profile.score, ScorePlugin)
    return replace(
        profile,
        pre_filter=mixed(profile.pre_filter, PreFilterPlugin),
        filter=mixed(profile.filter, FilterPlugin),
        pre_score=mixed(profile.pre_score, PreScorePlugin),
        score=score,
        traits={**profile.traits, **{plugin.name: traits_of(plugin) for plugin in more}},
        weights={plugin.name: 1 + position % 3 for position, plugin in enumerate(score)},
        normalizers={plugin.name: plugin for plugin in score if isinstance(plugin, ScoreNormalizer)},
    )


def search(profile: Profile, cluster: Cluster) -> NodeFinder:
    return NodeFinder(
        profile,
        cluster,
        seed=SEED,
    )


def told(algorithm: NodeFinder, pod: PodInfo, *, in_full: bool) -> dict[str, Any]:
    """The full result of a search, by node and plugin name."""
    try:
        outcome = algorithm.schedule(CycleState(), pod, 1, in_full=in_full)
    except CycleError as fault:
        return {"fault": str(fault)}
    if isinstance(outcome, NoNodes):
        return {"nodes": 0}
    if not isinstance(outcome, Found):
        return {
            "message": outcome.message,
            "blamed": outcome.unschedulable_plugins,
            "pending": outcome.pending_plugins,
            "answers": outcome.nodes.by_node() if outcome.nodes else {},
            "absent": outcome.absent,
        }
    names = [algorithm._table.name(row) for row in outcome.rows.tolist()]
    rejected = outcome.rejected()
    tale: dict[str, Any] = {
        "feasible": set(names),
        "answers": rejected.by_node(),
        "blamed": rejected.rejecting_plugins(),
    }
    if outcome.scored is not None:
        tale["totals"] = dict(zip(names, outcome.scored.totals.tolist(), strict=True))
        tale["parts"] = {
            plugin: dict(zip(names, scores.tolist(), strict=True))
            for plugin, scores in outcome.scored.by_plugin.items()
        }
    return tale


def told_plainly(profile: Profile, cluster: Cluster, pod: PodInfo) -> dict[str, Any]:
    """The expected result, from calling each plugin for each node separately."""
    table = cluster.table
    state = CycleState()
    narrowed = run_pre_filter(profile, state, pod)
    if not narrowed.status.ok or not len(table):
        return {}
    answers: dict[str, Status] = {}
    fits: list[int] = []
    for row in table.live_rows().tolist():
        if narrowed.node_names is not None and table.name(row) not in narrowed.node_names:
            continue
        answer = plain_answer(profile, state, pod, row)
        if answer is None:
            fits.append(row)
        else:
            answers[table.name(row)] = answer
    if not fits:
        return {"answers": answers}
    rows = np.array(fits, dtype=np.intp)
    if not run_pre_score(profile, state, pod, rows).ok:
        return {}
    totals = np.zeros(len(rows), dtype=np.int64)
    for scorer in profile.score:
        if scorer.name not in state.skip_score:
            scores = np.concatenate([scorer.score(state, pod, rows[[spot]]) for spot in range(len(rows))])
            normalizer = profile.normalizers.get(scorer.name)
            scores = normalizer.normalize(state, pod, scores) if normalizer else scores
            totals += scores * profile.weights[scorer.name]
    names = [table.name(row) for row in fits]
    return {"answers": answers, "feasible": set(names), "totals": dict(zip(names, totals.tolist(), strict=True))}


def plain_answer(profile: Profile, state: CycleState, pod: PodInfo, row: int) -> Status | None:
    """The reason why the pod does not fit on one node; None if it fits."""
    for plugin in profile.filter:
        if plugin.name not in state.skip_filter:
            (code,) = plugin.filter(state, pod, NodeView(np.array([row], dtype=np.intp))).tolist()
            if code:
                return plugin.rejection(code).by(plugin.name)
    return None


class Kept(RuleBasedStateMachine):
    """A state machine that sends random events to one node search, which keeps its caches throughout."""

    @initialize(chance=st.randoms(use_true_random=True))  # shrinking where it starts would only make starts alike
    def start(self, chance: Random) -> None:
        extras = {name for name in EXTRAS if chance.random() < EVEN}
        missing = {name for name in IN_PLACE if chance.random() < EVEN}
        self.plugins = extras, missing
        self.kinds = chance.sample(sorted(KINDS), chance.randint(1, 3))
        if "Lonely" in extras:
            self.kinds.append("small, and lonely")
        self.cluster = a_cluster(minor=MINOR)
        self.listed: dict[PodKey, Pod] = {}
        self.profile = the_profile(self.cluster, *self.plugins)
        assert self.profile.signers(), "every plugin can tell pods apart, or nothing is kept"
        self.algorithm = search(self.profile, self.cluster)
        self.forgetful = search(self.profile, self.cluster)
        self.nodes: dict[str, Node] = {}
        self.pods: dict[str, PodInfo] = {}  # those that count somewhere, by uid
        self.births = 0
        self.checks = 0
        for name in chance.sample(NODE_NAMES, chance.choice((1, 4, 12))):
            self.set_node(
                named_node(chance.choice(VARIETIES), name) if chance.random() < EVEN else an_ordinary_node(name)
            )
        for _ in range(chance.randint(0, 12)):
            self.add_bound_pod(chance.choice(SOUND_KINDS), chance.choice(NODE_NAMES))

    # -- events ---------------------------------------------------------------------------------------------------

    @rule(node=nodes())
    def set_node(self, node: Node) -> None:
        self.nodes[node.metadata.name] = node
        self.cluster.set_node(node)

    @rule(name=FEW_NODES, uncordon=st.booleans())
    def touch_node(self, name: str, uncordon: bool) -> None:
        if name in self.nodes:
            node = self.nodes[name]
            self.set_node(replace(node, spec=replace(node.spec, unschedulable=not uncordon)))

    @rule(name=FEW_NODES)
    def remove_node(self, name: str) -> None:
        if self.nodes.pop(name, None) is not None:
            self.cluster.remove_node(name)

    def born(self, kind: str, **fields: Any) -> Pod:
        self.births += 1
        return named(KINDS[kind], f"p{self.births}", f"uid-{self.births}", **fields)

    @rule(kind=sound_kinds, name=FEW_NODES)
    def add_bound_pod(self, kind: str, name: str) -> None:
        pod = self.born(kind, on=name)
        self.cluster.add_pod(pod)
        self.pods[pod.uid] = self.cluster.info(pod)

    @rule(number=st.integers(0, 2), many=st.integers(1, 4), asking=st.booleans())
    def place(self, number: int, many: int, asking: bool) -> None:
        """Decide about some pods of one kind, and assume where they fit, as the cycle does."""
        for _ in range(many):
            info = self.cluster.info(self.born(self.kinds[number % len(self.kinds)]))
            try:
                outcome = self.algorithm.schedule(CycleState(), info, 1)
            except CycleError:
                return
            if isinstance(outcome, Found):
                placed = info.on(outcome.node_name)
                self.cluster.assume(placed, outcome.node_name)
                self.pods[info.uid] = placed
                if asking:
                    self.nothing_is_remembered_wrongly()

    @precondition(lambda self: self.pods)
    @rule(data=st.data(), elsewhere=st.none() | FEW_NODES)
    def confirm(self, data: st.DataObject, elsewhere: str | None) -> None:
        uid = data.draw(st.sampled_from(sorted(self.pods)))
        if self.cluster.is_assumed(self.pods[uid].uid):
            pod = self.pods[uid].on(elsewhere or self.pods[uid].pod.spec.node_name).pod
            self.cluster.add_pod(pod)
            self.pods[uid] = self.cluster.info(pod)

    @precondition(lambda self: self.bound())
    @rule(data=st.data())
    def relabel_bound_pod(self, data: st.DataObject) -> None:
        """Toggle a pod's label `lonely`."""
        pod = self.pods[data.draw(st.sampled_from(self.bound()))].pod
        labels = {} if LONELY in pod.metadata.labels else {LONELY: ""}
        self.update(replace(pod, metadata=replace(pod.metadata, labels=labels)))

    @precondition(lambda self: self.bound())
    @rule(data=st.data(), cpu=st.sampled_from(("1", "2")))
    def resize_bound_pod(self, data: st.DataObject, cpu: str) -> None:
        pod = self.pods[data.draw(st.sampled_from(self.bound()))].pod
        first, *others = pod.spec.containers
        first = replace(first, resources=replace(first.resources, requests={"cpu": cpu}))
        self.update(replace(pod, spec=replace(pod.spec, containers=(first, *others))))

    def bound(self) -> list[str]:
        return sorted(uid for uid, info in self.pods.items() if not self.cluster.is_assumed(info.uid))

    def update(self, pod: Pod) -> None:
        self.cluster.update_pod(pod)
        self.pods[pod.uid] = self.cluster.info(pod)

    @precondition(lambda self: self.pods)
    @rule(data=st.data())
    def remove_pod(self, data: st.DataObject) -> None:
        """Delete a bound pod, or forget an assumed one."""
        info = self.pods.pop(data.draw(st.sampled_from(sorted(self.pods))))
        if self.cluster.is_assumed(info.uid):
            self.cluster.forget(info, info.pod.spec.node_name)
        else:
            self.cluster.remove_pod(info.pod)

    @rule(kind=kinds, name=FEW_NODES, priority=st.integers(-1, 1))
    def nominate(self, kind: str, name: str, priority: int) -> None:
        pod = self.born(kind, priority=priority, nominated=name)
        self.listed[pod.key] = pod
        self.cluster.nominations.add(self.cluster.info(pod))

    @precondition(lambda self: self.listed)
    @rule()
    def clear_nominations(self) -> None:
        for pod in self.listed.values():
            self.cluster.nominations.delete(pod.uid)
        self.listed.clear()

    # -- questions ------------------------------------------------------------------------------------------------

    @rule(kind=kinds, in_full=st.booleans(), nominated=FEW_NODES)
    def ask_for_a_nominated_pod(self, kind: str, in_full: bool, nominated: str) -> None:
        self.check(kind, in_full=in_full, nominated=nominated)

    @invariant()
    def nothing_is_remembered_wrongly(self) -> None:
        """After each step, the results for one kind of pod equal those without caches."""
        if hasattr(self, "algorithm"):
            self.cluster.validate()
            self.checks += 1
            kind = self.kinds[self.checks % len(self.kinds)]
            self.check(kind, in_full=self.checks % 3 == 0)
            if self.checks % 12 == 0:
                self.check_against_a_new_cluster(kind)

    def check(self, kind: str, *, in_full: bool, nominated: str = "") -> None:
        info = self.cluster.info(self.born(kind, nominated=nominated))
        self.forgetful.forget()
        tale = told(self.algorithm, info, in_full=in_full)
        assert tale == told(self.forgetful, info, in_full=in_full)
        if not nominated and not len(self.cluster.nominations):
            plain = told_plainly(self.profile, self.cluster, info)
            for fact in plain.keys() & tale.keys():
                assert tale[fact] == plain[fact], fact

    def check_against_a_new_cluster(self, kind: str) -> None:
        """Check that a new cluster with the same objects gives the same answers."""
        cluster = a_cluster([self.nodes[name] for name in sorted(self.nodes)], minor=MINOR)
        for info in self.pods.values():
            cluster.assume(info, info.pod.spec.node_name)
        info = self.cluster.info(self.born(kind))
        for nominated in self.cluster.nominations.pods():
            cluster.nominations.add(nominated)
        afresh = search(the_profile(cluster, *self.plugins), cluster)
        assert told(self.algorithm, info, in_full=True) == told(afresh, info, in_full=True)

    def teardown(self) -> None:
        if hasattr(self, "algorithm"):
            for kind in self.kinds:
                self.check(kind, in_full=False)
                self.check_against_a_new_cluster(kind)


TestKept = Kept.TestCase
TestKept.settings = settings(
    max_examples=int(os.environ.get("INCREMENTAL_EXAMPLES", "10")), stateful_step_count=25, deadline=None
)
