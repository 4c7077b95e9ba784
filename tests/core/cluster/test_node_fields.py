"""Three places list the fields of a node that matter. A new field of `Node` must be classified for each of them."""

from typing import NamedTuple

import pytest
from msgspec.structs import replace

from berth.api.meta import Condition
from berth.api.node import ContainerImage, Node, NodeCapacity, NodePodPreemptionPolicy, NodeSpec, NodeStatus, Taint
from berth.core.cluster.table.nodes import NodeTable
from berth.core.queueing.cluster_events import detect_node_changes
from berth.testing.builders import a_node
from berth.tools.shadow.relevance import _node_facts


class AllGates:
    def enabled(self, _name):
        return True


class Field(NamedTuple):
    value: object
    changes_layout: bool  # of the node table, which drops cached masks of nodes
    requeues: bool
    matters_to_shadow: bool


FIELDS = {
    ("spec", "unschedulable"): Field(True, False, True, True),
    ("spec", "taints"): Field((Taint(key="k", effect="NoSchedule"),), True, True, True),
    ("spec", "pod_preemption_policy"): Field(NodePodPreemptionPolicy(("owner",)), False, True, True),
    ("status", "allocatable"): Field({"cpu": "123"}, False, True, True),
    ("status", "capacity"): Field(NodeCapacity(cpu="123"), False, False, False),
    ("status", "conditions"): Field((Condition(type="Odd", status="True"),), False, True, False),
    ("status", "images"): Field((ContainerImage(("image",), 1),), False, False, False),  # the shadow has its own rule
    ("status", "declared_features"): Field(("Feature",), True, True, True),
}


def test_every_field_is_classified():
    assert set(Node.__struct_fields__) == {"metadata", "spec", "status", "raw"}
    parts = {"spec": NodeSpec, "status": NodeStatus}
    assert set(FIELDS) == {(part, name) for part, kind in parts.items() for name in kind.__struct_fields__}


@pytest.mark.parametrize(("part", "name"), FIELDS)
def test_each_list_treats_a_field_as_it_is_classified(part, name):
    field = FIELDS[part, name]
    new = a_node()
    old = replace(new, **{part: replace(getattr(new, part), **{name: field.value})})
    table = NodeTable()
    table.set_node(old)
    layout = table.layout
    table.set_node(new)
    requeues = bool(detect_node_changes(old, new, AllGates()))
    assert (table.layout != layout, requeues, _node_facts(old) != _node_facts(new)) == field[1:]
