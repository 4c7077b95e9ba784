"""The status of Volcano's PodGroups and Queues."""

import asyncio

import msgspec
import pytest
from testkit.fakes.scripted_api import ScriptedApi
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.process.operator.volcano import ObservedGroup, ObservedQueue, SmallPod, VolcanoGroupWriter, group_status

BOUND = {"nodeName": "n"}
PODS = {
    "p": {"status": {"phase": "Pending"}},
    "u": {"status": {"phase": "Pending", "conditions": [{"reason": "Unschedulable"}]}},
    "n": {"status": {"phase": "Pending", "conditions": [{"reason": "Unschedulable"}], "nominatedNodeName": "n"}},
    "B": {"spec": BOUND, "status": {"phase": "Pending"}},
    "R": {"spec": BOUND, "status": {"phase": "Running"}},
    "S": {"spec": BOUND, "status": {"phase": "Succeeded"}},
    "F": {"spec": BOUND, "status": {"phase": "Failed"}},
    "T": {"metadata": {"deletionTimestamp": "then"}, "spec": BOUND, "status": {"phase": "Failed"}},
}
CASES = {
    "a controller waits for the phase before it creates pods": (2, "Pending", "", "Inqueue"),
    "no pods and no minimum": (0, "", "", "Inqueue"),
    "no room": (2, "Inqueue", "uu", "Inqueue"),
    "a binding is under way": (2, "Inqueue", "Ru", "Inqueue"),
    "the minimum is bound": (2, "Inqueue", "BBu", "Running"),
    "one has succeeded": (2, "Running", "SR", "Running"),
    "one is terminating": (2, "Running", "TR", "Running"),
    "all are terminating": (2, "Running", "TT", "Running"),
    "a replacement is new": (2, "Running", "Rp", "Running"),
    "a lost member has no replacement yet": (2, "Running", "R", "Running"),
    "a replacement waits for its victims": (2, "Running", "Rn", "Running"),
    "only the first of two nominations is written": (3, "Running", "Rnu", "Running"),
    "a rejected replacement is bound later": (2, "Unknown", "RB", "Running"),
    "the whole gang restarts": (2, "Unknown", "uu", "Inqueue"),
    "a replacement finds no node": (2, "Running", "Ru", "Unknown"),
    "all have ended": (2, "Running", "SF", "Completed"),
    "the ended pods are deleted": (2, "Completed", "", "Completed"),
    "the job starts again": (2, "Completed", "pp", "Inqueue"),
}


def a_group(phase="", name="g", **spec):
    obj = {"metadata": {"name": name, "namespace": "ns"}, "spec": spec, "status": {"phase": phase}}
    return msgspec.convert(obj, ObservedGroup)


def a_queue(state):
    return msgspec.convert({"metadata": {"name": "default"}, "status": {"state": state}}, ObservedQueue)


@pytest.mark.parametrize(("minimum", "before", "pods", "phase"), CASES.values(), ids=CASES)
def test_the_phase_of_a_group(minimum, before, pods, phase):
    members = [msgspec.convert({"metadata": {}, **PODS[each]}, SmallPod) for each in pods]
    status = group_status(a_group(before, minMember=minimum), members, is_blocked=False)
    assert msgspec.structs.astuple(status) == (phase, *map(pods.count, "RSF"))


@pytest.mark.parametrize(("second_state", "phase"), [("n", "Running"), ("u", "Unknown")])
@in_virtual_time
async def test_a_rejection_that_a_nomination_follows_does_not_set_unknown(second_state, phase):
    def member(uid, state):
        meta = {"uid": uid, "namespace": "ns", "annotations": {"scheduling.k8s.io/group-name": "g"}}
        return msgspec.convert({"metadata": meta, **PODS[state]}, SmallPod)

    api = ScriptedApi(lambda _: {})
    async with asyncio.TaskGroup() as tasks:
        writer = VolcanoGroupWriter(api, tasks, loop_clock())
        writer.object_changed(a_group("Running", minMember=2))
        writer.updated(member("survivor", "R"))
        writer.updated(member("replacement", "u"))
        await asyncio.sleep(1)
        writer.updated(member("replacement", second_state))
    assert {sent.body["status"]["phase"] for sent in api.sent} == {phase}


@in_virtual_time
async def test_a_closed_queue_keeps_new_groups_pending_until_it_opens():
    api = ScriptedApi(lambda _: {})

    def written():
        return {sent.path.partition("v1beta1/")[2]: sent.body["status"] for sent in api.sent}

    async with asyncio.TaskGroup() as tasks:
        writer = VolcanoGroupWriter(api, tasks, loop_clock())
        writer.queues.updated(a_queue("Closed"))
        writer.object_changed(a_group("Pending"))
        writer.object_changed(a_group("Inqueue", "early"))
        await asyncio.sleep(1)
        counts = {"pending": 1, "inqueue": 1, "running": 0, "unknown": 0, "completed": 0}
        assert written() == {"queues/default/status": counts}
        writer.queues.updated(a_queue(""))
        writer.object_changed(a_group("Inqueue", "early"), is_deleted=True)
    assert written()["namespaces/ns/podgroups/g"]["phase"] == "Inqueue"
    assert written()["queues/default/status"] == {**counts, "inqueue": 0}


@pytest.mark.parametrize("state", ["", "Open", "Closing"])
@in_virtual_time
async def test_the_state_of_a_queue_is_left_to_volcanos_controller(state):
    api = ScriptedApi()
    async with asyncio.TaskGroup() as tasks:
        VolcanoGroupWriter(api, tasks, loop_clock()).queues.updated(a_queue(state))
    assert api.sent == []
