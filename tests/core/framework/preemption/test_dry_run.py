"""The dry run of preemption, compared with moving real pods node by node."""

from collections.abc import Collection, Iterator
from contextlib import ExitStack, suppress

import numpy as np
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from testkit.builders.scheduling import with_metadata
from testkit.effort import cases
from testkit.generators.preemption_clusters import PreemptionCase, preemption_world
from testkit.generators.relation_clusters import adding_up
from testkit.twins.relation_twins import selects_all

from berth.api.selectors import compile_label_selector
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import POD_DISRUPTION_BUDGET
from berth.core.cluster.table.node_view import NodeView
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.preemption.dry_run import NO_VICTIMS, DryRun
from berth.core.framework.run import run_post_filter, run_pre_filter
from berth.core.framework.status import Status, error
from berth.core.plugins.default_preemption import DefaultPreemption
from berth.core.search.nodes.diagnosis import FitError
from berth.core.search.nodes.filters import CycleError, numbered_filters, run_filters, status_of
from berth.core.search.nodes.find_nodes import Found, NodeFinder

EXAMPLES = settings(max_examples=cases(80), deadline=None)
seeds = st.integers(0, 2**32 - 1)


def dry_run(finder: NodeFinder, world: PreemptionCase) -> DryRun:
    state = CycleState()
    table = world.cluster.table
    plugin = finder.profile.plugins["DefaultPreemption"]
    assume(run_pre_filter(finder.profile, state, world.pod).status.ok)
    assert isinstance(plugin, DefaultPreemption)
    statuses = finder.statuses(state, world.pod, FitError(num_all_nodes=len(table)))
    return plugin.evaluator.dry_run(plugin.evaluator.rank_victims(state, world.pod), statuses, table.live_rows())


@given(seed=seeds, many=st.booleans())
@EXAMPLES
def test_the_dry_run_equals_moving_real_pods(seed: int, many: bool) -> None:
    world = preemption_world(seed)
    # As upstream, a what-if counts pods for an empty selector, but PreFilter does not.
    assume(not any(selects_all(each, world.pod.pod) for each in world.pod.pod.spec.topology_spread_constraints))
    finder = world.algorithm()
    with adding_up(together=many):
        run = dry_run(finder, world)
    got: dict[int, object] = {node: status for status, nodes in run.rejected for node in nodes.tolist()}
    for node in (*run.candidates.tolist(), *run.without_victims.tolist()):
        got[node] = [pod.key for pod in run.victims(node)], int(run.violations()[node])
    assert got == {node: on_one_node(finder, world, row) for node, row in enumerate(run.ranked.rows.tolist())}


@given(seed=seeds)
@settings(max_examples=cases(25), deadline=None)
def test_a_second_finder_and_its_dry_runs_leave_no_trace(seed: int) -> None:
    def decisions(*, with_questions: bool) -> Iterator[object]:
        world = preemption_world(seed)
        finder = world.algorithm()
        cluster = world.cluster
        second = NodeFinder(finder.profile, cluster)
        for number in range(4):
            if with_questions:
                with suppress(CycleError):
                    second.schedule(CycleState(), world.pod, 1, in_full=True)
                dry_run(second, world)
            yield cluster.table.mark(), cluster.table.pods_mark(), cluster.nominations.version
            pod = cluster.info(with_metadata(world.pod.pod, uid=f"copy-{number}"))
            yield decide(finder, cluster, pod)

    assert list(decisions(with_questions=True)) == list(decisions(with_questions=False))


def decide(finder: NodeFinder, cluster: Cluster, pod: PodInfo) -> object:
    state = CycleState()
    try:
        outcome = finder.schedule(state, pod, 1)
    except CycleError as fault:
        return str(fault)
    if isinstance(outcome, Found):
        cluster.assume(pod.on(outcome.node_name), outcome.node_name)
        return outcome.node_name
    assert isinstance(outcome, FitError)
    result = run_post_filter(finder.profile, state, pod, finder.statuses(state, pod, outcome))
    return outcome.message, result.status, result.eviction and [victim.key for victim in result.eviction.victims]


def on_one_node(finder: NodeFinder, world: PreemptionCase, row: int) -> tuple[list[str], int] | Status:
    """The victims and the number of violated budgets, or the reason why evictions do not help."""
    there = sorted(
        (pod for pod in world.cluster.table.pods(row).values() if pod.priority < world.pod.priority),
        key=lambda pod: (-pod.priority, pod.started_us, pod.key),
    )
    if status := rejection(finder, world, row, there) if there else NO_VICTIMS:
        return status
    breaking = breaking_budgets(world, there)
    gone = list(there)
    victims = []
    for pod in sorted(there, key=lambda pod: pod.key not in breaking):
        gone.remove(pod)
        if rejection(finder, world, row, gone):
            gone.append(pod)
            victims.append(pod)
    return [pod.key for pod in there if pod in victims], sum(pod.key in breaking for pod in victims)


def breaking_budgets(world: PreemptionCase, pods: list[PodInfo]) -> set[str]:
    breaking: set[str] = set()
    for budget in world.cluster.objects.list(POD_DISRUPTION_BUDGET):
        selector = compile_label_selector(budget.spec.selector)
        left = budget.status.disruptions_allowed
        for pod in pods:
            meta = pod.pod.metadata
            if selector.empty or not meta.labels or meta.namespace != "default" or not selector.matches(meta.labels):
                continue
            if meta.name not in budget.status.disrupted_pods:
                left -= 1
                if left < 0:
                    breaking.add(pod.key)
    return breaking


def rejection(finder: NodeFinder, world: PreemptionCase, row: int, gone: Collection[PodInfo]) -> Status | None:
    """Filter one node after really removing the pods: first with its nominated pods, then without."""
    table = world.cluster.table
    name = world.cluster.table.name(row)
    nominated = [pod for pod in world.cluster.nominations.pods_on(name) if pod.priority >= world.pod.priority]
    for added in (nominated, []):
        with ExitStack() as undo:
            for pod in gone:
                table.remove_pod(pod.uid, name)
                undo.callback(table.add_pod, pod, name)
            for pod in added:
                table.add_pod(pod, name)
                undo.callback(table.remove_pod, pod.uid, name)
            state = CycleState()
            assert run_pre_filter(finder.profile, state, world.pod).status.ok
            try:
                result = run_filters(numbered_filters(finder.profile), state, world.pod, NodeView(np.array([row])))
            except CycleError as fault:
                return error(str(fault))
            if result.item():
                return status_of(finder.profile, result.item())
    return None
