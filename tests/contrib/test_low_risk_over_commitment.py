import math

import pytest
from testkit.drivers.bundled_plugins import measure, scores, world_with

from berth.testing import a_node, a_pod

NAME = "LowRiskOverCommitment"
UNIFORM = (0.5, 0, math.sqrt(1 / 12 / 5), 0)  # with the default window, each CPU load is equally likely


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("load", "limit", "weight", "expected"),
    [
        pytest.param((0.3, 0, 0, 0), "8", 0.5, 100, id="limits fit, and the load is below the requests"),
        pytest.param((0.5, 0, 0, 0), "8", 0.5, 50, id="a steady load is above the requests"),
        pytest.param(UNIFORM, "24", 1, 25, id="the limit risk is 15 of 20"),
        pytest.param(UNIFORM, "24", 0, 40, id="the load risk is 6 of 10"),
        pytest.param(UNIFORM, "8", 0, 50, id="the load cannot exceed the limits"),
        pytest.param(UNIFORM, "14", 7, 45, id="a weight out of range counts as a half"),
        pytest.param((0.3, 0.9, 0, 0), "8", 0.5, 100, id="memory without requests and limits has no risk"),
        pytest.param((math.nan, 0, 0, 0), "14", 0.5, 75, id="unmeasured CPU has only a limit risk"),
    ],
)
def test_scores(load: tuple[float, ...], limit: str, weight: float, expected: int) -> None:
    present = a_pod("present", on="a", cpu="4", limits={"cpu": limit})
    world = world_with(NAME, a_node("a", cpu="10"), a_node("b"), present, riskLimitWeights={"cpu": weight})
    measure(world, {"a": load, "b": UNIFORM})
    assert scores(world, NAME, a_pod(cpu="1")) == {"a": expected, "b": 100}
    assert scores(world, NAME, a_pod()) == {"a": 0, "b": 0}
