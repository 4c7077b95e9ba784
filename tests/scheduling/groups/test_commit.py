"""The members' messages, the log lines and the metrics of a group's attempt."""

import pytest
from testkit.builders.config import features_of, row_of
from testkit.builders.groups import a_group
from testkit.drivers.group_bindings import BindingWorld
from testkit.drivers.scheduler_core import DEFAULT

from berth.cluster.group_kinds import POD_GROUP
from berth.log_lines.record import V3
from berth.metrics.instruments import MetricRegistry
from berth.metrics.scheduler_metrics import SchedulerMetrics


def test_all_members_of_an_unfit_gang_become_unschedulable() -> None:
    world = BindingWorld(nodes=1).gang(3, 3)
    of_group = "minCount (3) cannot be satisfied: 1 scheduled, 1 remaining"
    assert [(it.condition.reason, it.condition.message) for it in world.patches_sent if it.condition] == [
        ("Unschedulable", f"pod group is unschedulable, {of_group}"),
        ("Unschedulable", "0/1 nodes are available: 1 Insufficient cpu."),
        ("Unschedulable", of_group),
    ]


def test_attempts_and_waiting_groups_are_counted_and_logged(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(V3, "berth.log_lines.schedule_one_podgroup")
    registry, row = MetricRegistry(), row_of("1.37")
    world = BindingWorld(observer=SchedulerMetrics(row, features_of(row).gates, registry))
    world.gang(2, 2, "fits").answer_bindings().gang(3, 3, "large").gang(1, 1, "odd", priority=5)
    attempts = registry.families["scheduler_podgroup_schedule_attempts_total"]
    assert [attempts[result, DEFAULT].value for result in ("scheduled", "unschedulable", "error")] == [1, 1, 1]
    assert set(caplog.messages) == {
        "Attempting to schedule pod group",
        "Successfully scheduled a pod group",
        "Unable to schedule a pod group",
        "Error scheduling pod group",
        "Pod group waits",
    }
    waiting = registry.families["berth_pod_groups_waiting"]
    assert {cause: each.value for (cause,), each in waiting.items()} == {"room": 1, "mixed": 1}
    world.remove(POD_GROUP, a_group("large"))
    for pod in list(world.listed.values()):
        world.delete(pod)
    world.run(15)
    assert not any(each.value for each in waiting.values())
