import math

import pytest
from testkit.drivers.bundled_plugins import measure, scores, world_with

from berth.testing import a_node, a_pod

NAME = "LoadVariationRiskBalancing"


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("load", "margin", "sensitivity", "expected"),
    [
        pytest.param((0.3, 0.1, 0.16, 0), 1, 1, 72, id="CPU is worse"),
        pytest.param((0.3, 0.8, 0.16, 0), 1, 1, 60, id="memory is worse"),
        pytest.param((math.nan, 0.1, 0, 0), 1, 1, 95, id="only memory is measured"),
        pytest.param((0.3, 0.1, 0.16, 0), 2, 2, 40, id="the root is taken before the margin applies"),
        pytest.param((0.3, 0.1, 0.16, 0), 1, 0, 80, id="the deviation is ignored"),
        pytest.param((0.3, 0.1, 0.16, 0), -1, -3, 72, id="negative arguments count as 1"),
        pytest.param((0.99, 0.1, 0.5, 0), 9, 1, 0, id="both parts are at most 1"),
    ],
)
def test_scores(load: tuple[float, ...], margin: int, sensitivity: int, expected: int) -> None:
    world = world_with(
        NAME, a_node("a", cpu="10"), a_node("b"), safeVarianceMargin=margin, safeVarianceSensitivity=sensitivity
    )
    measure(world, {"a": load})
    assert scores(world, NAME, a_pod(cpu="1"))["a"] == expected
