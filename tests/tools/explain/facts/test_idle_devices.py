"""Reserved devices are idle, but not free."""

import pytest
from testkit.gpu_teams import job, played, queue
from testkit.live.quotas import GPU, a_gpu_node

from berth.tools.explain.facts.idle_devices import idle_text


@pytest.mark.parametrize(
    ("gang", "idle", "text"),
    [
        pytest.param(False, 14, "only 14 of the cluster's 16 are idle", id="nothing is reserved"),
        pytest.param(True, 14, "only 14 of the cluster's 16 are idle, and those are reserved", id="all are"),
        pytest.param(True, 15, "only 15 of the cluster's 16 are idle, of which 14 are reserved", id="some are"),
    ],
)
def test_the_text_counts_the_reserved_devices(gang, idle, text):
    jobs = [job("a", "tune", 1, 2), *[job("a", "train", 2, 8)] * gang]
    world = played(a_gpu_node("n1", 8), a_gpu_node("n2", 8), queue("a", deserved=16), *jobs)
    assert idle_text(world.cluster, GPU, idle, 16) == text
