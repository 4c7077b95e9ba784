"""The events that users who migrate from Volcano rely on."""

import pytest
from testkit.drivers.core_driver import name_in
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import a_gpu_node, team_pods


def pending_gang(profile, requests):
    form = VolcanoGroups()
    cluster = GroupSimulation(schedulerName=profile, plugins={"multiPoint": {"enabled": [{"name": "VolcanoGangs"}]}})
    pods = team_pods("default", 2, requests, schedulerName=profile)
    cluster.put(a_gpu_node("n", 1), form.group("gang", 2), *(form.join(pod, "gang") for pod in pods))
    return cluster.settle(400)


@pytest.mark.parametrize(
    ("profile", "reasons"), [("volcano", {"FailedScheduling", "Unschedulable"}), ("berth", {"FailedScheduling"})]
)
def test_a_pending_pod_group_gets_volcanos_event_in_the_profile_volcano(profile, reasons):
    assert {event.reason for event in pending_gang(profile, 1).recorded if name_in(event) == "gang"} == reasons


@pytest.mark.parametrize("resource", ["volcano.sh/vgpu-number", "volcano.sh/vgpu-memory"])
def test_a_gang_that_requests_vgpus_gets_one_warning(resource):
    (warning,) = (event for event in pending_gang("volcano", {resource: 1}).recorded if "vGPU" in event.note)
    assert (warning.reason, resource in warning.note) == ("UnsupportedResource", True)
