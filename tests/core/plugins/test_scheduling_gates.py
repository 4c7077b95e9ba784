"""The plugin SchedulingGates."""

import pytest
from testkit.builders.objects import a_cluster, a_handle
from testkit.drivers.single_plugin import hinted

from berth.core.framework.events import Action, ClusterEvent, Hint, HintError, Resource
from berth.core.framework.status import SUCCESS, unresolvable
from berth.core.plugins.scheduling_gates import SchedulingGates
from berth.testing.builders import a_node, a_pod

GATES_GONE = Action.UPDATE_POD_SCHEDULING_GATES_ELIMINATED


def test_a_pod_without_gates_is_let_in() -> None:
    assert SchedulingGates(a_handle()).pre_enqueue(a_cluster().info(a_pod())) == SUCCESS


def test_the_status_of_a_gated_pod_names_its_gates() -> None:
    status = SchedulingGates(a_handle()).pre_enqueue(a_cluster().info(a_pod(gates=["foo", "bar"])))
    assert status == unresolvable("waiting for scheduling gates: [foo bar]")


@pytest.mark.parametrize(("minor", "resource"), [("1.36", Resource.UNSCHEDULABLE_POD), ("1.37", Resource.TARGET_POD)])
def test_the_last_gate_of_the_pod_itself_wakes_it(minor: str, resource: Resource) -> None:
    gates = SchedulingGates(a_handle(minor=minor))
    event = ClusterEvent(resource, GATES_GONE)
    gated = a_pod(gates=["foo"])
    freed = a_pod()
    assert hinted(gates, event, a_cluster(), gated, gated, freed) is Hint.QUEUE
    assert hinted(gates, event, a_cluster(), gated, gated, a_pod("other")) is Hint.SKIP


def test_gates_of_other_pods_are_not_registered_since_1_37() -> None:
    event = ClusterEvent(Resource.UNSCHEDULED_POD, GATES_GONE)
    assert hinted(SchedulingGates(a_handle()), event, a_cluster(), a_pod(), a_pod(), a_pod()) is None


def test_a_hint_error_names_the_expected_type() -> None:
    event = ClusterEvent(Resource.TARGET_POD, GATES_GONE)
    with pytest.raises(HintError, match=r"^expected \*v1.Pod, but got \*v1.Node$"):
        hinted(SchedulingGates(a_handle()), event, a_cluster(), a_pod(), a_node(), a_pod())
