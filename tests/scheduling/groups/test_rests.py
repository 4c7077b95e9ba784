"""The rests of groups, and the breaks of their namespaces."""

import pytest

from berth.scheduling.groups.rests import Rests


@pytest.mark.parametrize(
    ("groups", "steps", "elapsed_s", "last_ends_s"),
    [
        pytest.param("g" * 99, 60, 0.5, [0, 0], id="a cheap search is free"),
        pytest.param("g" * 43 + "h", 164, 0, [0, 0.6, 1.2, 0], id="medium searches delay only their group"),
        pytest.param("abcdefg", 1064, 0, [0, 6, 12], id="costly searches add up"),
        pytest.param("ggg", 10, 4, [0, 55.62, 120], id="slow searches count by their duration, up to a limit"),
    ],
)
def test_failures_in_a_row(groups: str, steps: int, elapsed_s: float, last_ends_s: list[float]) -> None:
    rests = Rests()
    ends_s = [rests.failed("a", group, 0, steps, 0, elapsed_s) for group in groups]
    assert ends_s[-len(last_ends_s) :] == pytest.approx(last_ends_s, abs=0.01)
    assert rests.failed("b", "other", 0, steps, 0, elapsed_s) == 0
    assert rests.failed("a", "g", 150, steps, 0, elapsed_s) == 150


def test_looking_ahead_delays_no_group_and_becomes_brief_if_repeated() -> None:
    rests = Rests()
    for now_s in (0, 1, 2):
        assert rests.looks_ahead_briefly("a", now_s) == (now_s == 2)
        assert rests.failed("a", "g", now_s, 550, 500, 0) == now_s
    assert [rests.looks_ahead_briefly("a", now_s) for now_s in (2.9, 3.1)] == [True, False]


def test_short_searches_add_up_to_a_break() -> None:
    rests = Rests()
    for now_s in (0, 0.1, 0.2):
        assert not rests.break_s("a", now_s)
        rests.ran("a", now_s, 0.1)
    assert [rests.break_s(name, 0.3) for name in "ab"] == pytest.approx([0.075, 0])
