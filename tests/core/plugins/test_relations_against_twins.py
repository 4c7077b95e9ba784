"""Spreading and pod affinity match their pod by pod twins, for rows in any order."""

import dataclasses
from collections.abc import Iterator

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from testkit.builders.objects import a_handle, rows_of, started
from testkit.drivers.single_plugin import judged, scored, what_if_view
from testkit.effort import cases
from testkit.generators.relation_clusters import (
    NAMES,
    PLAIN,
    PODS,
    SPREADING,
    RelationCase,
    adding_up,
    placed,
    relation_worlds,
)
from testkit.twins import relation_twins as twins

from berth.api.pod import Pod
from berth.core.cluster.table.node_view import NodeView
from berth.core.config.plugin_args import InterPodAffinityArgs
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import FilterPlugin, FrameworkPlugin, PreFilterPlugin
from berth.core.framework.status import SUCCESS, Status
from berth.core.registry import IN_TREE

EXAMPLES = settings(max_examples=cases(120), deadline=None)
MINORS = ("1.36.5", "1.37")


def plugin(name: str, world: RelationCase, args: object = None, *, minor: str = "1.37") -> FrameworkPlugin:
    return started(IN_TREE[name], args, a_handle(world.cluster, minor=minor))


@given(world=relation_worlds(SPREADING))
@EXAMPLES
def test_spreading_filters_as_its_twin(world: RelationCase) -> None:
    want = [twins.spread_filter(world.pod, world.everything, name) for name in world.names]
    assert judged(plugin("PodTopologySpread", world), world.cluster, world.pod, world.names) == want


@given(world=relation_worlds(SPREADING))
@EXAMPLES
def test_spreading_scores_as_its_twin(world: RelationCase) -> None:
    want = twins.spread_scores(world.pod, world.everything, world.names)
    assert scored(plugin("PodTopologySpread", world), world.cluster, world.pod, world.names) == want


@given(world=relation_worlds(PLAIN))
@EXAMPLES
def test_spreading_by_default_scores_as_its_twin(world: RelationCase) -> None:
    want = twins.spread_scores(world.pod, world.everything, world.names)
    assert scored(plugin("PodTopologySpread", world), world.cluster, world.pod, world.names) == want


@pytest.mark.parametrize("minor", MINORS)
@given(world=relation_worlds(PODS), together=st.booleans())
@EXAMPLES
def test_affinity_filters_as_its_twin(minor: str, world: RelationCase, together: bool) -> None:
    rules = twins.Affinities(world.pod, world.everything, negative_is_all=minor == "1.36.5")
    want = [rules.filter(name) for name in world.names]
    with adding_up(together=together):
        assert judged(plugin("InterPodAffinity", world, minor=minor), world.cluster, world.pod, world.names) == want


@pytest.mark.parametrize("minor", MINORS)
@given(
    world=relation_worlds(PODS),
    weight=st.sampled_from([0, 1, 50]),
    ignores_others=st.booleans(),
    together=st.booleans(),
)
@EXAMPLES
def test_affinity_scores_as_its_twin(
    minor: str, world: RelationCase, weight: int, ignores_others: bool, together: bool
) -> None:
    args = InterPodAffinityArgs(hard_pod_affinity_weight=weight, ignore_preferred_terms_of_existing_pods=ignores_others)
    negative_is_all = minor == "1.36.5"
    rules = twins.Affinities(world.pod, world.everything, negative_is_all=negative_is_all, required_weight=weight)
    want = rules.scores(world.names, ignores_others=ignores_others)
    affinity = plugin("InterPodAffinity", world, args, minor=minor)
    with adding_up(together=together):
        assert scored(affinity, world.cluster, world.pod, world.names) == want


# -- what-ifs ----------------------------------------------------------------------------------------------------------


def what_ifs(
    rule: FrameworkPlugin, world: RelationCase, newcomer: Pod, leavers: int
) -> Iterator[tuple[str, Status, twins.Everything]]:
    """For each node: its name, its status in one what-if over all nodes, and the cluster with only its own moves."""
    assert isinstance(rule, PreFilterPlugin)
    assert isinstance(rule, FilterPlugin)
    cluster = world.cluster
    state = CycleState()
    info = cluster.info(world.pod)
    table = cluster.table
    rows = rows_of(cluster).tolist()
    if rule.pre_filter(state, info).status != SUCCESS:
        return
    removed = [each.pod for row in rows for each in list(table.pods(row).values())[:leavers]]
    before = rule.filter(state, info, NodeView(rows_of(cluster))).tolist()
    codes = rule.filter(state, info, what_if_view(cluster, added=[newcomer], removed=removed)).tolist()
    assert rule.filter(state, info, NodeView(rows_of(cluster))).tolist() == before
    for name, code in zip(map(table.name, rows), codes, strict=True):
        place = world.everything.places[name]
        pods = tuple(pod for pod in (*place.pods, newcomer) if pod not in removed and pod.spec.node_name == name)
        places = {**world.everything.places, name: twins.NodeWithPods(place.node, pods)}
        yield name, rule.rejection(code) if code else SUCCESS, dataclasses.replace(world.everything, places=places)


# Told of a pod, upstream does not look whether it is terminating, nor whether the selector is empty.
COUNTED_ALIKE = [
    pod
    for pod in SPREADING
    if pod.metadata.deletion_timestamp is None
    and not any(twins.selects_all(each, pod) for each in pod.spec.topology_spread_constraints)
]


@given(
    world=relation_worlds(COUNTED_ALIKE), newcomer=st.sampled_from(COUNTED_ALIKE), on=st.sampled_from(NAMES),
    leavers=st.integers(0, 3),
)  # fmt: skip
@EXAMPLES
def test_spreading_follows_a_what_if(world: RelationCase, newcomer: Pod, on: str, leavers: int) -> None:
    assume(on in world.everything.places)
    for name, got, everything in what_ifs(plugin("PodTopologySpread", world), world, placed(newcomer, 99, on), leavers):
        assert got == twins.spread_filter(world.pod, everything, name)


@given(
    world=relation_worlds(PODS), newcomer=st.sampled_from(PODS), on=st.sampled_from(NAMES), leavers=st.integers(0, 3)
)
@EXAMPLES
def test_affinity_follows_a_what_if(world: RelationCase, newcomer: Pod, on: str, leavers: int) -> None:
    assume(on in world.everything.places)
    for name, got, everything in what_ifs(plugin("InterPodAffinity", world), world, placed(newcomer, 99, on), leavers):
        assert got == twins.Affinities(world.pod, everything).filter(name)
