"""The rests of groups and of their namespaces."""

import pytest

from berth.scheduling.groups.rests import Rests


@pytest.mark.parametrize(
    ("steps", "elapsed_s", "ends_s"),
    [
        pytest.param(60, 0.5, [0, 0], id="a cheap search is free"),
        pytest.param(164, 0, [0.6, 0.6], id="a medium search delays only its group"),
        pytest.param(1000, 0, [6, 12], id="costly searches add up"),
        pytest.param(10, 4, [80, 120], id="slow searches count by their duration, up to a limit"),
    ],
)
def test_two_groups_fail(steps: int, elapsed_s: float, ends_s: list[float]) -> None:
    rests = Rests()
    assert [rests.failed("a", 0, steps, 0, elapsed_s) for _ in ends_s] == pytest.approx(ends_s, abs=0.01)
    assert not rests.is_resting("b", 0)


def test_looking_ahead_delays_no_group_and_does_not_prolong_a_rest() -> None:
    rests = Rests()
    assert [rests.failed("a", now_s, 500, 450, 0) for now_s in (0, 2)] == [0, 2]
    assert [rests.is_resting("a", now_s) for now_s in (2.9, 3.1)] == [True, False]
