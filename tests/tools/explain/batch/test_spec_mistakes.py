"""A gang's required topology is a mistake only if no empty domain would hold the gang."""

import pytest
from testkit.gpu_teams import job, played, queue
from testkit.live.quotas import a_gpu_node
from testkit.views import Views

from berth.api.json_objects import merge_patch

RACK = "example.com/rack"


@pytest.mark.parametrize(("gpus", "is_mistake"), [(4, False), (5, True)], ids=["it fills a rack", "it exceeds a rack"])
def test_a_gang_of_two_waits_for_full_racks_of_eight_gpus(gpus, is_mistake):
    nodes = [a_gpu_node(name, 8, labels={RACK: name}) for name in ("n1", "n2")]
    ring = merge_patch(job("a", "ring", 2, gpus), {"metadata": {"annotations": {"berth.dev/topology": RACK}}})
    world = played(*nodes, queue("a", capability=16), job("a", "full", 2, 8), ring)
    found = Views(world).about(world.waiting()[0])["leader"]
    assert found.finding.clause.startswith("no rack holds") == is_mistake
