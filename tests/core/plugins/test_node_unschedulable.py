"""The plugin NodeUnschedulable."""

from collections.abc import Mapping

import pytest
from testkit.builders.objects import a_cluster, a_handle
from testkit.drivers.single_plugin import hinted, judged

from berth.api.node import Node, Taint
from berth.api.pod import Pod, Toleration
from berth.core.framework.events import NODE_ADD, Action, ClusterEvent, Hint, Resource
from berth.core.framework.status import SUCCESS, unresolvable
from berth.core.plugins.node_unschedulable import NodeUnschedulable
from berth.testing.builders import a_node, a_pod

CORDON = "node.kubernetes.io/unschedulable"
NODE_TAINT = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_TAINT)
TOLERATION = ClusterEvent(Resource.TARGET_POD, Action.UPDATE_POD_TOLERATION)

CORDONS: Mapping[str, tuple[bool, list[Toleration], bool]] = {
    "a cordoned node is closed": (True, [], False),
    "another node is open": (False, [], True),
    "a toleration by key and effect opens it": (True, [Toleration(key=CORDON, effect="NoSchedule")], True),
    "a toleration of everything opens it": (True, [Toleration(operator="Exists")], True),
    "a toleration of another effect does not": (
        True,
        [Toleration(key=CORDON, operator="Exists", effect="NoExecute")],
        False,
    ),
}


@pytest.mark.parametrize(("cordoned", "tolerations", "fits"), CORDONS.values(), ids=CORDONS.keys())
def test_node_unschedulable(cordoned: bool, tolerations: list[Toleration], fits: bool) -> None:
    cluster = a_cluster([a_node(unschedulable=cordoned)])
    [status] = judged(NodeUnschedulable(a_handle(cluster)), cluster, a_pod(tolerations=tolerations))
    assert status == (SUCCESS if fits else unresolvable("node(s) were unschedulable"))


NODE_CHANGES: Mapping[str, tuple[Node | None, Node, Hint]] = {
    "a new cordoned node": (None, a_node(unschedulable=True), Hint.SKIP),
    "a new open node": (None, a_node(), Hint.QUEUE),
    "a cordoned node gets a taint": (
        a_node(unschedulable=True),
        a_node(unschedulable=True, taints=[Taint(key="a", effect="NoSchedule")]),
        Hint.SKIP,
    ),
    "an open node changes otherwise": (a_node(), a_node(labels={"a": "b"}), Hint.SKIP),
    "a node is uncordoned": (a_node(unschedulable=True), a_node(), Hint.QUEUE),
}


@pytest.mark.parametrize(("old", "new", "want"), NODE_CHANGES.values(), ids=NODE_CHANGES.keys())
def test_nodes_that_open_wake_pods_of_node_unschedulable(old: Node | None, new: Node, want: Hint) -> None:
    event = NODE_ADD if old is None else NODE_TAINT
    assert hinted(NodeUnschedulable(a_handle()), event, a_cluster(), a_pod(), old, new) is want


TOLERATED: Mapping[str, tuple[Pod, Hint]] = {
    "it tolerates the cordon now": (a_pod(tolerations=[Toleration(key=CORDON, operator="Exists")]), Hint.QUEUE),
    "it tolerates something else": (a_pod(tolerations=[Toleration(key="a", operator="Exists")]), Hint.SKIP),
    "another pod tolerates the cordon": (a_pod("other", tolerations=[Toleration(operator="Exists")]), Hint.SKIP),
}


@pytest.mark.parametrize(("new", "want"), TOLERATED.values(), ids=TOLERATED.keys())
def test_tolerations_wake_pods_of_node_unschedulable(new: Pod, want: Hint) -> None:
    assert hinted(NodeUnschedulable(a_handle()), TOLERATION, a_cluster(), a_pod(), a_pod(), new) is want
