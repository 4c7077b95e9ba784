"""The plugin NodeName."""

from collections.abc import Mapping

import pytest
from testkit.builders.objects import a_cluster, a_handle
from testkit.builders.versioned import configuration
from testkit.drivers.single_plugin import hinted, judged, pre_filtered

from berth.core.framework.events import NODE_ADD, Hint
from berth.core.framework.profile import build_profile
from berth.core.framework.status import SUCCESS, Code
from berth.core.plugins.node_name import NodeName
from berth.core.registry import IN_TREE
from berth.testing.builders import a_node, a_pod

NAMES: Mapping[str, tuple[str, list[Code]]] = {
    "a pod that names no node fits all": ("", [Code.SUCCESS, Code.SUCCESS]),
    "a pod that names a node fits there only": ("n2", [Code.UNSCHEDULABLE_AND_UNRESOLVABLE, Code.SUCCESS]),
    "a pod that names an unknown node fits nowhere": ("n3", [Code.UNSCHEDULABLE_AND_UNRESOLVABLE] * 2),
}


@pytest.mark.parametrize(("wanted", "want"), NAMES.values(), ids=NAMES.keys())
def test_node_name(wanted: str, want: list[Code]) -> None:
    cluster = a_cluster([a_node("n1"), a_node("n2")])
    statuses = judged(NodeName(a_handle(cluster)), cluster, a_pod(on=wanted))
    assert [status.code for status in statuses] == want
    assert {status.reasons for status in statuses} <= {(), ("node(s) didn't match the requested node name",)}


def test_node_name_narrows_to_the_node_named() -> None:
    plugin = NodeName(a_handle(minor="1.37"))
    assert pre_filtered(plugin, a_cluster(), a_pod(on="n1")) == (SUCCESS, frozenset({"n1"}))
    assert pre_filtered(plugin, a_cluster(), a_pod()) == (SUCCESS, None)


@pytest.mark.parametrize("name", ["NodeName", "NodeUnschedulable", "TaintToleration"])
@pytest.mark.parametrize(("minor", "has_pre_filter"), [("1.36", False), ("1.37", True)])
def test_some_plugins_have_a_pre_filter_only_since_1_37(name: str, minor: str, has_pre_filter: bool) -> None:
    profile = build_profile(configuration(minor, None).profiles[0], IN_TREE, a_handle(minor=minor))
    assert (name in [plugin.name for plugin in profile.pre_filter]) is has_pre_filter
    assert pre_filtered(profile.plugins[name], a_cluster(), a_pod()) == (SUCCESS, None)


def test_any_new_node_wakes_a_pod_that_names_one() -> None:
    assert hinted(NodeName(a_handle()), NODE_ADD, a_cluster(), a_pod(on="n1"), None, a_node("n2")) is Hint.QUEUE
