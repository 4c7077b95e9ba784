"""The conditions and events of groups."""

import pytest
from testkit.builders.groups import a_composite, a_group, a_member, members_of
from testkit.drivers.group_bindings import HeldGroupBindings
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.scheduler_core import DEFAULT
from testkit.live import manifests
from testkit.live.pod_groups import BuiltInGroups, CustomGroups, members

from berth.core.cluster.jobs.group_kinds import COMPOSITE_POD_GROUP, POD_GROUP
from berth.core.messages.core_events import WriteResult
from berth.testing.builders import a_node


def test_the_condition_has_upstreams_text_and_the_sentence_until_the_minimum_is_bound() -> None:
    world = HeldGroupBindings(nodes=1).gang(3, 3).run(2)
    world.set_node(a_node("more", cpu="1"))
    first, second = world.run(2).conditions
    assert second.message.startswith("minCount (3) cannot be satisfied")
    assert second.message.endswith(f"; {world.notes()[-1]}")
    assert "2 of 3 members" in second.message
    assert first.last_transition_time == second.last_transition_time
    world.set_node(a_node("enough", cpu="1"))
    assert len(world.run(1).conditions) == 2
    last = world.answer_bindings().conditions[-1]
    assert (last.type, last.status, last.reason, last.message) == (first.type, "True", "Scheduled", "")
    assert last.last_transition_time != first.last_transition_time
    assert world.notes()[-1] == "3 members are bound; the minimum is 3"


def test_an_unchanged_cause_is_repeated_only_before_its_event_expires() -> None:
    world = HeldGroupBindings(nodes=2).gang(3, 3).run(1700)
    assert (len(world.conditions), len(world.notes()), len(world.notes("g-0"))) == (1, 1, 1)
    assert (len(world.run(200).conditions), len(world.notes())) == (1, 2)


def test_a_late_member_is_explained_by_an_event_and_the_condition_stays_true() -> None:
    world = HeldGroupBindings(nodes=2).gang(2, 3).answer_bindings().run(2)
    assert [each.status for each in world.conditions] == ["True"]
    assert "2 of 3 members" in world.notes()[-1]
    assert "Insufficient cpu" in world.notes("g-2")[-1]


def test_the_message_tracks_the_members_of_an_incomplete_gang() -> None:
    world = HeldGroupBindings().gang(3, 2).run(1)
    assert world.conditions[-1].message.endswith("; 2 of 3 members exist")
    assert (world.notes("g-0"), world.patches_sent) == (world.notes(), [])
    assert world.delete(world.pod("g-0")).run(2).conditions[-1].message.endswith("; 1 of 3 members exist")
    assert world.delete(world.pod("g-1")).run(15).conditions[-1].message == "0 of 3 members exist"


def test_a_large_gang_that_arrives_slowly_causes_few_events() -> None:
    world = HeldGroupBindings().gang(200, 20)
    for number in range(100):
        world.add(a_member(f"late-{number}")).run(0.1)
    assert world.run(2).notes()[-1].endswith("120 of 200 members exist")
    assert len(world.notes()) <= 12
    assert len(world.notes("g-0")) == 1


def test_a_recreated_group_gets_its_own_condition() -> None:
    world = HeldGroupBindings(nodes=2).gang(3, 3)
    world.remove(POD_GROUP, a_group())
    assert "does not exist" in world.run(1).notes("g-0")[-1]
    world.put(POD_GROUP, a_group("g", 3, metadata={"uid": "new"}))
    first, second = world.run(1).conditions
    assert first.message == second.message


def test_a_rejected_condition_is_written_again_with_a_backoff() -> None:
    world = HeldGroupBindings()
    world.status_result = WriteResult.REFUSED
    assert len(world.gang(2, 2).answer_bindings().run(60).conditions) == 6
    world.status_result = WriteResult.OK
    assert len(world.run(200).conditions) == 7


@pytest.mark.parametrize(("scheduler", "statuses"), [(DEFAULT, ["True"]), ("other", [])])
def test_a_new_leader_marks_its_own_running_groups(scheduler: str, statuses: list[str]) -> None:
    world = HeldGroupBindings()
    world.put(POD_GROUP, a_group("g", 2))
    world.add(*members_of("g", 2, on="n0", spec={"scheduler_name": scheduler})).tick()
    assert not world.unanswered  # a standby gets no ScheduleOne
    assert [each.status for each in world.run(70).conditions] == statuses


def test_a_new_leader_marks_the_composite_above_a_running_group() -> None:
    world = HeldGroupBindings()
    world.put(COMPOSITE_POD_GROUP, a_composite("top", 1))
    world.put(POD_GROUP, a_group("g", 2, parent="top"))
    world.add(*members_of("g", 2, on="n0")).tick()
    marked = [each.type for each in world.run(70).conditions if each.status == "True"]
    assert marked == ["CompositePodGroupInitiallyScheduled", "PodGroupInitiallyScheduled"]


@pytest.mark.parametrize("form", [BuiltInGroups(), CustomGroups()], ids=["built-in", "custom"])
def test_a_group_is_notified_that_a_member_was_preempted(form):
    cluster = GroupSimulation()
    cluster.put(manifests.a_node("n1", cpu="1"), form.group("g", 1), *members(form, "g", 1, cpu="1"))
    cluster.run(2)
    cluster.put(manifests.a_pod("high", cpu="1", priority=9))
    cluster.run(2)
    assert cluster.notes["g"].startswith("Member g-0: Preempted by pod ")


@pytest.mark.parametrize(
    ("size", "waits", "events"),
    [(1, False, 1), (1, True, 2), (2, False, 3)],
    ids=["one pod that starts at once", "one pod that has waited", "two pods"],
)
def test_a_custom_group_gets_the_event_scheduled_unless_that_of_its_pod_says_all(size, waits, events):
    cluster = GroupSimulation()
    cluster.put(CustomGroups().group("g", size), *members(CustomGroups(), "g", size, cpu="1"))
    if waits:
        cluster.run(2)
    cluster.put(manifests.a_node("n"))
    cluster.run(2)
    assert [each.reason for each in cluster.recorded].count("Scheduled") == events
