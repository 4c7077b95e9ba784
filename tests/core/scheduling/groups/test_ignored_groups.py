"""A group that a pod names either takes effect, or the pod gets a warning event."""

import pytest
from testkit.builders.config import a_document, decoded, features_of, row_of
from testkit.builders.groups import a_member
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import GROUP_LABEL, BuiltInGroups, CustomGroups, members

from berth import testing
from berth.api.pod import PodWorkloadReference
from berth.core.cluster.stores.kinds import POD
from berth.core.messages.core_events import ObjectUpdated, ScheduleOne
from berth.core.messages.instructions import RecordEvent
from berth.core.scheduler import Scheduler

BUILT_IN = BuiltInGroups()
CUSTOM = CustomGroups()
IN_BOTH = [BUILT_IN.join(pod, "job") for pod in members(CUSTOM, "g", 2, cpu="1")]


def warnings(instructions):
    return [it.note for it in instructions if isinstance(it, RecordEvent) and it.reason == "PodGroupIgnored"]


@pytest.mark.parametrize(
    ("pod", "lack"),
    [(a_member("p"), "gate GenericWorkload"), (testing.a_pod("p", labels={GROUP_LABEL: "g"}), "plugin Coscheduling")],
    ids=["built-in", "custom"],
)
def test_a_form_that_is_off_is_named_in_an_event_and_in_the_log(pod, lack, caplog):
    scheduler = Scheduler(decoded(a_document()), features_of(row_of("1.37"), {}))
    scheduler.handle(ObjectUpdated(POD, pod), 0)
    [note] = warnings(scheduler.handle(ScheduleOne(), 0))
    assert lack in note
    assert "Pod group is ignored" in caplog.messages


@pytest.mark.parametrize("is_late", [False, True])
def test_the_label_applies_despite_a_built_in_group_that_asks_for_nothing(is_late):
    cluster = GroupSimulation()
    cluster.put(a_node("n1", cpu="1"), CUSTOM.group("g", 2))
    for objects in (IN_BOTH, [BUILT_IN.group("job", None)])[:: 1 if is_late else -1]:
        cluster.put(*objects)
        cluster.run(2)
    assert not cluster.bound()
    assert "1 of 2 members" in cluster.notes["g"]
    cluster.put(a_node("n2", cpu="1"))
    cluster.run(2)
    assert (len(cluster.bound()), warnings(each for _, each in cluster.trace)) == (2, [])

    cluster.delete(BUILT_IN.group("job", None))
    cluster.run()
    assert {group.name: group.bound for group in cluster.cluster.groups} == {"g": 0, "job": 2}
    cluster.delete(*IN_BOTH, CUSTOM.group("g", 2))
    cluster.run()
    assert not list(cluster.cluster.groups)


@pytest.mark.parametrize("spec", [{"min_count": 1}, {"min_count": None, "disrupt_all": True}], ids=["gang", "mode"])
def test_any_other_built_in_group_overrules_the_label_with_a_warning(spec):
    cluster = GroupSimulation()
    cluster.put(a_node("n1", cpu="1"), CUSTOM.group("g", 2), BUILT_IN.group("job", **spec), *IN_BOTH)
    cluster.run(2)
    assert len(cluster.bound()) == 1
    assert "is a member of the PodGroup job" in warnings(each for _, each in cluster.trace)[0]


@pytest.mark.parametrize("node", [{}, {"nodeName": "n1"}], ids=["waiting", "bound"])
def test_a_pod_with_the_label_and_another_scheduler_is_named(node):
    cluster = GroupSimulation()
    leader = CUSTOM.join(a_pod("leader", schedulerName="other", **node), "g")
    cluster.put(a_node("n1"), CUSTOM.group("g", 3), leader, *members(CUSTOM, "g", 1))
    cluster.run(2)
    assert cluster.notes["g"].endswith('leader has the label but is no member: it has the scheduler name "other"')
    cluster.delete(leader)
    cluster.run(12)
    assert cluster.notes["g"].endswith("1 of 3 members exist")


@pytest.mark.parametrize("gates", [{}, {"GenericWorkload": True, "GangScheduling": True}], ids=["off", "on"])
def test_the_workload_api_of_1_35_is_named_and_not_watched(gates):
    row = row_of("1.35")
    scheduler = Scheduler(decoded(a_document()), features_of(row, gates))
    scheduler.handle(ObjectUpdated(POD, testing.a_pod("p", spec={"workload_ref": PodWorkloadReference(name="w")})), 0)
    [note] = warnings(scheduler.handle(ScheduleOne(), 0))
    assert "The Workload w in spec.workloadRef has no effect" in note
    assert "podgroups" not in {kind.plural for kind in scheduler.kinds}
