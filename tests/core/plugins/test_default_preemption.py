"""DefaultPreemption: eligibility, victims, the choice of the node, and messages."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import pytest
from msgspec.structs import replace
from testkit.builders.objects import a_cluster, a_handle
from testkit.builders.scheduling import search_of
from testkit.fakes.plugins import Filter, profile_of

from berth.api import policy
from berth.api.meta import Condition, ObjectMeta, PodUid
from berth.api.pod import Pod
from berth.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec, PodDisruptionBudgetStatus
from berth.api.selectors import LabelSelector, Selector, compile_label_selector
from berth.core.cluster.stores.kinds import POD_DISRUPTION_BUDGET
from berth.core.config.plugin_args import DefaultPreemptionArgs
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import REVIEW_VICTIMS, PostFilterResult, Victims
from berth.core.framework.preemption.pick_node import num_candidates
from berth.core.framework.status import SUCCESS, Code, unresolvable, unschedulable
from berth.core.plugins.default_preemption import DefaultPreemption
from berth.core.plugins.node_resources.fit import NodeResourcesFit
from berth.core.search.nodes.diagnosis import FitError
from berth.core.search.nodes.find_nodes import NodeFinder
from berth.testing.builders import a_node, a_pod

LOW = 0
MID = 100
HIGH = 1000
GOING = "2026-02-01T00:00:00Z"
TARGET = Condition(type="DisruptionTarget", status="True", reason="PreemptionByScheduler")


@dataclass
class Case:
    """Running pods, and a pod that fits on no node."""

    pods: Sequence[Pod]
    asker: Pod = field(default_factory=lambda: a_pod("asker", priority=HIGH, cpu="3"))
    nodes: Sequence[str] = ("n1", "n2", "n3")
    budgets: Sequence[PodDisruptionBudget] = ()
    args: DefaultPreemptionArgs | None = None
    closed: Sequence[str] = ()
    minor: str = "1.37"
    gates: Mapping[str, bool] = field(default_factory=dict)

    def run(self) -> PostFilterResult:
        cluster = a_cluster([a_node(name, cpu="4", pods="9") for name in self.nodes], self.pods, minor=self.minor)
        for budget in self.budgets:
            cluster.objects.put(POD_DISRUPTION_BUDGET, budget)
        handle = a_handle(cluster, minor=self.minor, gates=self.gates)
        plugin = DefaultPreemption(self.args, handle)
        closed = Filter("Closed", cluster, lambda name, _: name in self.closed, answer=unresolvable("closed"))
        algorithm: NodeFinder = search_of(cluster, closed, NodeResourcesFit(None, handle)).algorithm
        state = CycleState()
        info = cluster.info(self.asker)
        failure = algorithm.schedule(state, info, 1)
        assert isinstance(failure, FitError), failure
        return plugin.post_filter(state, info, algorithm.statuses(state, info, failure))

    def evicted(self) -> tuple[str | None, list[str]]:
        """The node, and who has to go there."""
        result = self.run()
        victims = [] if result.eviction is None else [pod.pod.metadata.name for pod in result.eviction.victims]
        return result.nominated_node_name, victims


def running(name: str, on: str, priority: int = LOW, *, cpu: str = "1", start: int | None = 1, **more: Any) -> Pod:
    status = {} if start is None else {"start_time": f"2026-01-{start:02}T00:00:00Z"}
    return a_pod(name, on=on, priority=priority, cpu=cpu, status=status, **more)


def budget(allowed: int, labels: Mapping[str, str] | None = None, *disrupted: str) -> PodDisruptionBudget:
    return PodDisruptionBudget(
        metadata=ObjectMeta(name="budget", namespace="default"),
        spec=PodDisruptionBudgetSpec(selector=LabelSelector(match_labels=dict(labels or {"app": "web"}))),
        status=PodDisruptionBudgetStatus(
            disruptions_allowed=allowed, disrupted_pods=dict.fromkeys(disrupted, "2026-01-01T00:00:00Z")
        ),
    )


WEB = {"app": "web"}
CHOICES: dict[str, tuple[Case, tuple[str | None, list[str]]]] = {
    "no pod more than needed": (
        Case([running(f"p{i}", "n1", start=i + 1) for i in range(4)], nodes=["n1"]),
        ("n1", ["p1", "p2", "p3"]),
    ),
    "the less important ones": (
        Case([running("a", "n1", MID, cpu="2"), running("b", "n1", LOW, cpu="2")], nodes=["n1"],
             asker=a_pod("asker", priority=HIGH, cpu="2")),
        ("n1", ["b"]),
    ),
    "a larger one of more importance, where a smaller one does not do": (
        Case([running("a", "n1", MID, cpu="3"), running("b", "n1", LOW, cpu="1")], nodes=["n1"]),
        ("n1", ["a"]),
    ),
    "whose most important victim is the least important": (
        Case([running("a", "n1", MID, cpu="4"), running("b", "n2", LOW, cpu="4"), running("c", "n3", MID, cpu="4")]),
        ("n2", ["b"]),
    ),
    "where the sum of priorities is the lowest, also of negative ones": (
        Case(
            [
                running("a", "n1", MID, cpu="2"), running("b", "n1", -5, cpu="2"),
                running("c", "n2", MID, cpu="4"),
            ],
            nodes=["n1", "n2"], asker=a_pod("asker", priority=HIGH, cpu="4"),
        ),
        ("n2", ["c"]),
    ),
    "where the most important victims started last": (
        Case([running("a", "n1", cpu="4", start=2), running("b", "n2", cpu="4", start=5),
              running("c", "n3", cpu="4", start=3)]),
        ("n2", ["b"]),
    ),
    "where they have not started at all": (
        Case([running("a", "n1", cpu="4", start=9), running("b", "n2", cpu="4", start=None)], nodes=["n1", "n2"]),
        ("n2", ["b"]),
    ),
    "where no budget is broken, however important the victim": (
        Case([running("a", "n1", LOW, cpu="4", labels=WEB), running("b", "n2", MID, cpu="4")], nodes=["n1", "n2"],
             budgets=[budget(0)]),
        ("n2", ["b"]),
    ),
    "first those whom no budget protects, on one node": (
        Case([running("a", "n1", LOW, cpu="2", labels=WEB), running("b", "n1", MID, cpu="2")], nodes=["n1"],
             asker=a_pod("asker", priority=HIGH, cpu="2"), budgets=[budget(0)]),
        ("n1", ["b"]),
    ),
    "a budget counts from the most important pod on": (
        Case([running("a", "n1", 2, cpu="2", labels=WEB), running("b", "n1", 1, cpu="2", labels=WEB)], nodes=["n1"],
             asker=a_pod("asker", priority=HIGH, cpu="2"), budgets=[budget(1)]),
        ("n1", ["a"]),
    ),
    "a pod whose going is counted already breaks no budget": (
        Case([running("a", "n1", LOW, cpu="4", labels=WEB), running("b", "n2", MID, cpu="4")], nodes=["n1", "n2"],
             budgets=[budget(0, WEB, "a")]),
        ("n1", ["a"]),
    ),
    "a budget without conditions protects no pod": (
        Case([running("a", "n1", LOW, cpu="4", labels=WEB), running("b", "n2", MID, cpu="4")], nodes=["n1", "n2"],
             budgets=[budget(0, {"app": "nobody"}), PodDisruptionBudget(metadata=ObjectMeta(name="all"))]),
        ("n1", ["a"]),
    ),
    "no pod of the same importance": (Case([running("a", "n1", HIGH, cpu="4")], nodes=["n1"]), ("", [])),
    "no pod on a node that evictions cannot help": (
        Case([running("a", "n1", LOW, cpu="4"), running("b", "n2", MID, cpu="4")], nodes=["n1", "n2"],
             closed=["n1"]),
        ("n2", ["b"]),
    ),
}  # fmt: skip


@pytest.mark.parametrize(("case", "outcome"), CHOICES.values(), ids=CHOICES)
def test_victims(case: Case, outcome: tuple[str | None, list[str]]) -> None:
    assert case.evicted() == outcome


SENTENCES: dict[str, tuple[Case, str, str | None]] = {
    "no less important pods": (
        Case([running("a", "n1", HIGH, cpu="4"), running("b", "n2", HIGH, cpu="4")], nodes=["n1", "n2"]),
        "preemption: 0/2 nodes are available: 2 No preemption victims found for incoming pod.",
        "",
    ),
    "too large for an emptied node beside a more important pod": (
        Case([running("a", "n1", HIGH, cpu="2"), running("b", "n1", LOW, cpu="1"), running("c", "n2", HIGH, cpu="4")],
             nodes=["n1", "n2"]),
        "preemption: 0/2 nodes are available: 1 Insufficient cpu, 1 No preemption victims found for incoming pod.",
        "",
    ),
    "larger than any node": (
        Case([running("a", "n1")], asker=a_pod("asker", priority=HIGH, cpu="9")),
        "preemption: 0/3 nodes are available: 3 Preemption is not helpful for scheduling.",
        "",
    ),
    "a pod that never preempts": (
        Case([running("a", "n1", cpu="4")], nodes=["n1"],
             asker=a_pod("asker", priority=HIGH, cpu="3", spec={"preemption_policy": "Never"})),
        "preemption: not eligible due to preemptionPolicy=Never.",
        None,
    ),
    "another pod goes for it already": (
        Case(
            [running("a", "n1", cpu="3"),
             a_pod("b", on="n1", cpu="1", metadata={"deletion_timestamp": GOING}, status={"conditions": (TARGET,)})],
            nodes=["n1"], asker=a_pod("asker", priority=HIGH, cpu="3", nominated="n1"),
        ),
        "preemption: not eligible due to a terminating pod on the nominated node.",
        None,
    ),
}  # fmt: skip


@pytest.mark.parametrize(("case", "text", "nominated"), SENTENCES.values(), ids=SENTENCES)
def test_reasons_against_preemption(case: Case, text: str, nominated: str | None) -> None:
    result = case.run()
    assert (result.status.code, result.status.message) == (Code.UNSCHEDULABLE, text)
    assert (result.nominated_node_name, result.eviction) == (nominated, None)


# A pod that goes for a reason of its own, or whose node cannot be had, keeps no pod from evicting others.
GOES_ON: dict[str, Case] = {
    "another pod goes for another reason": Case(
        [a_pod("a", on="n1", cpu="4", metadata={"deletion_timestamp": GOING})],
        nodes=["n1"], asker=a_pod("asker", priority=HIGH, cpu="3", nominated="n1"),
    ),
    "another pod is being drained": Case(
        [a_pod("a", on="n1", cpu="4", metadata={"deletion_timestamp": GOING},
               status={"conditions": (replace(TARGET, reason="EvictionByEvictionAPI"),)})],
        nodes=["n1"], asker=a_pod("asker", priority=HIGH, cpu="3", nominated="n1"),
    ),
    "another pod is deleted after its preemption was called off": Case(
        [a_pod("a", on="n1", cpu="4", metadata={"deletion_timestamp": GOING},
               status={"conditions": (replace(TARGET, status="False"),)})],
        nodes=["n1"], asker=a_pod("asker", priority=HIGH, cpu="3", nominated="n1"),
    ),
    "no pod goes": Case(
        [a_pod("a", on="n1", cpu="4", status={"conditions": (TARGET,)})],
        nodes=["n1"], asker=a_pod("asker", priority=HIGH, cpu="3", nominated="n1"),
    ),
    "the nominated node is gone": Case(
        [running("a", "n1", cpu="4")], nodes=["n1"], asker=a_pod("asker", priority=HIGH, cpu="3", nominated="n9")
    ),
}  # fmt: skip


@pytest.mark.parametrize("case", GOES_ON.values(), ids=GOES_ON)
def test_a_nominated_pod_may_evict_others_though(case: Case) -> None:
    assert case.evicted() == ("n1", ["a"])


@pytest.mark.parametrize(
    ("minor", "text"),
    [("1.36", ""), ("1.37", "preemption: found a potential placement for pod on node n1, preempting 3 victims")],
)
def test_the_success_message_depends_on_the_version(minor: str, text: str) -> None:
    case = Case([running(f"p{i}", "n1", start=i + 1) for i in range(4)], nodes=["n1"], minor=minor)
    assert (case.run().status.code, case.run().status.message) == (Code.SUCCESS, text)


def test_the_selector_of_a_budget_is_read_once_and_only_if_its_pods_may_go(monkeypatch: pytest.MonkeyPatch) -> None:
    read: list[LabelSelector | None] = []

    def read_one(selector: LabelSelector | None) -> Selector:
        read.append(selector)
        return compile_label_selector(selector)

    monkeypatch.setattr(policy, "compile_label_selector", read_one)
    ours = budget(1)
    elsewhere = replace(budget(1), metadata=ObjectMeta(name="budget", namespace="elsewhere"))
    case = Case([running(f"p{i}", "n1", labels=WEB) for i in range(4)], nodes=["n1"], budgets=[ours, elsewhere])
    for _ in range(3):
        assert case.run().eviction is not None
    assert read == [ours.spec.selector]


def test_pods_that_do_not_go_are_not_counted_on_again() -> None:
    case = Case([running("a", "n1", cpu="4"), running("b", "n2", MID, cpu="4")], nodes=["n1", "n2"])
    eviction = case.run().eviction
    assert eviction is not None
    cluster = a_cluster([a_node(name, cpu="4") for name in case.nodes], case.pods)
    plugin = DefaultPreemption(None, a_handle(cluster))
    algorithm = search_of(cluster, NodeResourcesFit(None, a_handle(cluster))).algorithm
    for stuck, chosen in (((), "n1"), (("uid-of-default-a",), "n2")):
        state = CycleState()
        info = cluster.info(case.asker)
        failure = algorithm.schedule(state, info, 1)
        assert isinstance(failure, FitError)
        result = plugin.post_filter(state, info, algorithm.statuses(state, info, failure))
        assert result.nominated_node_name == chosen
        assert result.eviction is not None
        cluster.preemptions.mark_stuck(PodUid(uid) for uid in stuck or ("uid-of-default-a",))


@pytest.mark.parametrize("best", [0, 110, 220])
def test_the_default_arguments_choose_among_all_nodes(best: int) -> None:
    pods = [running(f"p{i}", f"n{i}", LOW if i == best else MID, cpu="4") for i in range(330)]
    case = Case(pods, nodes=[f"n{i}" for i in range(330)], args=DefaultPreemptionArgs())
    assert case.evicted() == (f"n{best}", [f"p{best}"])


SAMPLES = [
    # percentage, absolute, of how many; how many are enough
    (0, 10, 100, 10),
    (40, 1, 5, 2),
    (10, 1, 5000, 500),
    (1, 1, 50, 1),
    (100, 1, 7, 7),
]


@pytest.mark.parametrize(("percentage", "absolute", "many", "enough"), SAMPLES)
def test_how_many_candidates_are_enough(percentage: int, absolute: int, many: int, enough: int) -> None:
    args = DefaultPreemptionArgs(min_candidate_nodes_percentage=percentage, min_candidate_nodes_absolute=absolute)
    pods = [running(f"p{i}", f"n{i}", cpu="4", start=1 + i % 27) for i in range(min(many, 60))]
    if many > len(pods):
        assert num_candidates(args, many) == enough
        return
    case = Case(pods, nodes=[f"n{i}" for i in range(many)], args=args)
    node, victims = case.evicted()
    assert [node] == [f"n{victims[0][1:]}"]


# -- held back --------------------------------------------------------------------------------------------------------


def test_a_pod_is_held_back_until_its_last_victim_goes() -> None:
    case = Case([running("a", "n1", cpu="2"), running("b", "n1", cpu="2")], nodes=["n1"])
    cluster = a_cluster([a_node("n1", cpu="4")], case.pods)
    handle = a_handle(cluster)
    plugin = DefaultPreemption(None, handle)
    algorithm = search_of(cluster, NodeResourcesFit(None, handle)).algorithm
    state = CycleState()
    info = cluster.info(case.asker)
    failure = algorithm.schedule(state, info, 1)
    assert isinstance(failure, FitError)
    eviction = plugin.post_filter(state, info, algorithm.statuses(state, info, failure)).eviction
    assert eviction is not None
    assert plugin.pre_enqueue(info) == SUCCESS, "nothing is done yet"
    cluster.preemptions.started(info.uid)
    assert plugin.pre_enqueue(info) == unresolvable("waiting for the preemption for this pod to be finished")
    assert plugin.pre_enqueue(cluster.info(a_pod("another"))) == SUCCESS
    cluster.preemptions.reached_last(info.uid, case.pods[1].uid)
    cluster.preemptions.pod_terminates(case.pods[0].uid)
    assert plugin.gated_pods() == {info.uid}
    cluster.preemptions.pod_terminates(case.pods[1].uid)
    assert not plugin.gated_pods()
    assert plugin.pre_enqueue(info) == SUCCESS


def test_synchronous_preemption_gates_no_pod_and_registers_no_event() -> None:
    plugin = DefaultPreemption(None, a_handle(gates={"SchedulerAsyncPreemption": False}))
    assert plugin.events_to_register() == ()
    assert profile_of(plugin).post_filter == (plugin,)


@pytest.mark.parametrize(("minor", "node"), [("1.37", "n1"), ("1.38", "n2")])
@pytest.mark.parametrize("labels", [{}, {"app": "web"}])
def test_a_budget_with_an_empty_selector_covers_all_pods_since_1_38(
    minor: str, node: str, labels: Mapping[str, str]
) -> None:
    everything = replace(budget(0), spec=PodDisruptionBudgetSpec(selector=LabelSelector()))
    pods = [running("a", "n1", cpu="4", labels=labels), running("b", "n2", MID, cpu="4", namespace="elsewhere")]
    assert Case(pods, nodes=["n1", "n2"], budgets=[everything], minor=minor).evicted()[0] == node


@pytest.mark.parametrize(("minor", "victim"), [("1.37", "b"), ("1.38", "a")])
def test_equal_pods_are_spared_by_uid_since_1_38(minor: str, victim: str) -> None:
    pods = [running("a", "n1", uid="2"), running("b", "n1", uid="1")]
    assert Case(pods, nodes=["n1"], minor=minor).evicted() == ("n1", [victim])


def without_need(minor: str, *, extender_evicts: bool | None = None) -> PostFilterResult:
    """Preempt on a node that rejected the pod for a reason which the dry run does not see, as after an extender."""
    victim = running("a", "n1")
    cluster = a_cluster([a_node("n1", cpu="4")], [victim], minor=minor)
    rejects = [True]
    once = Filter("Once", cluster, lambda *_: rejects[0], answer=unschedulable("not now"))
    algorithm = search_of(cluster, once).algorithm
    state = CycleState()
    info = cluster.info(a_pod("asker", priority=HIGH))
    failure = algorithm.schedule(state, info, 1)
    assert isinstance(failure, FitError)
    rejects[0] = False
    if extender_evicts is not None:
        chosen = Victims((cluster.info(victim),) if extender_evicts else (), 0)
        state.write(REVIEW_VICTIMS, lambda offered: dict.fromkeys(offered, chosen))
    plugin = DefaultPreemption(None, a_handle(cluster, minor=minor))
    return plugin.post_filter(state, info, algorithm.statuses(state, info, failure))


def test_a_node_that_needs_no_victim_is_an_error_only_before_1_38() -> None:
    assert without_need("1.37").status.message == 'preemption: expected at least one victim pod on node "n1"'
    text = "preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod."
    assert without_need("1.38").status == unschedulable(text)


def test_an_extender_may_name_victims_on_a_node_that_needs_none_since_1_38() -> None:
    assert without_need("1.38", extender_evicts=True).nominated_node_name == "n1"
    assert without_need("1.38", extender_evicts=False).status.message == "preemption: no candidate node for preemption"
