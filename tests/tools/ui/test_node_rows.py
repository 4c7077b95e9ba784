"""The rows that a running scheduler sends to the page."""

import json

from testkit.builders.network import a_hyper_node, gpu_node, network_profile
from testkit.drivers.group_simulation import GroupSimulation

from berth.tools.explain.batch.network_facts import rack_level
from berth.tools.ui.node_rows import NodeRows


def test_a_node_is_sent_again_when_a_hyper_node_takes_it():
    simulation = GroupSimulation("1.37", **network_profile())
    rows = NodeRows(simulation.scheduler.dry_runs().cluster.table)

    def sent_after(frame, *objects):
        simulation.put(*objects)
        simulation.run(1)
        list(rows.update(frame, rack_level(simulation.scheduler.profiles.values())))
        return {it["name"]: it["rack"] for it in map(json.loads, map(bytes, rows.after(frame - 1).values()))}

    assert sent_after(1, gpu_node("a"), gpu_node("b"), a_hyper_node("r", 1, "Node", "a")) == {"a": "r", "b": ""}
    assert sent_after(2, a_hyper_node("r", 1, "Node", "a", "b")) == {"b": "r"}
