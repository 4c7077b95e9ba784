"""The waits of a play, its problems, and the table."""

import pytest
from hack.suites.beside.casts import BASELINE, CHECKOUT, RELEASED
from hack.suites.beside.waits.results import Result, Wait, backlog_shortfall, problems_of, table, waits_of
from testkit.live.pod_ledger import Life


def a_life(created_s, bound_s=None, left_s=None):
    return Life("pod", "uid", 1000, created_s, was_placed=False, bound_s=bound_s, left_s=left_s)


def test_a_pending_pod_waits_until_the_end_and_a_deleted_one_does_not_count():
    lives = [a_life(1, bound_s=3, left_s=5), a_life(2), a_life(3, left_s=4)]
    assert waits_of(lives, 10) == [Wait(2), Wait(8, is_open=True)]


@pytest.mark.parametrize(
    ("own", "foreign", "shortfall"),
    [
        pytest.param([a_life(5)], [a_life(0, 6), a_life(0)], "", id="a backlog moves"),
        pytest.param([a_life(5)], [a_life(0, 4), a_life(0, 6)], "no backlog: 1 foreign", id="it is too short"),
        pytest.param([a_life(5)], [a_life(6, 7)] * 2, "no backlog: 0 foreign", id="it comes too late"),
        pytest.param([a_life(5)], [a_life(0, left_s=1)] * 2, "no backlog: 0 foreign", id="its pods were deleted"),
        pytest.param([a_life(1), a_life(8), a_life(9)], [a_life(0, 6)] * 2, "no backlog", id="most pods miss it"),
        pytest.param([], [a_life(0, 6)] * 2, "no backlog: it had ended", id="no pod meets it"),
        pytest.param([a_life(5)], [a_life(0)] * 2, "the backlog stood still", id="no foreign pod is bound"),
    ],
)
def test_a_play_needs_a_backlog_that_its_pods_meet(own, foreign, shortfall):
    found = backlog_shortfall(own, foreign, min_pods=2)
    assert found.startswith(shortfall)
    assert bool(found) == bool(shortfall)


@pytest.mark.parametrize(
    ("figures", "fails_berth", "fails_under_overload", "fails_baseline"),
    [
        pytest.param({"num_preempted": 3, "waits": [Wait(60)]}, False, False, False, id="a contested pod waits long"),
        pytest.param({"uncontested_waits": [Wait(3)]}, False, False, False, id="the goal is narrowly missed"),
        pytest.param({"uncontested_waits": [Wait(0), Wait(6)]}, True, False, False, id="the goal is far exceeded"),
        pytest.param({"uncontested_waits": [Wait(20, True)]}, True, False, False, id="a pod is never bound"),
        pytest.param({"rejections": ["pod on node"]}, True, False, False, id="a pod is rejected"),
        pytest.param({"num_placeholders_left": 1}, True, True, False, id="a placeholder is left"),
        pytest.param({"hidden_wait": "counted 0 of 1"}, True, True, False, id="the metrics miss a pod"),
        pytest.param({"shortfall": "no backlog"}, True, True, True, id="the play proves nothing"),
    ],
)
def test_what_fails_a_play(figures, fails_berth, fails_under_overload, fails_baseline):
    def fails(cast, is_overloaded=False):
        return bool(problems_of(Result(scene="scene", cast=cast, **figures), is_overloaded=is_overloaded))

    assert fails(CHECKOUT) == fails(RELEASED) == fails_berth
    assert fails(CHECKOUT, is_overloaded=True) == fails_under_overload
    assert fails(BASELINE) == fails_baseline


def test_the_table_has_a_row_for_each_play_and_a_line_for_each_problem():
    waits = [Wait(21, is_open=True), Wait(0.1), Wait(0.3)]
    results = [
        Result(scene="third", cast=BASELINE, rejections=["pod on node"] * 12, took_s=9, remark="a remark"),
        Result(scene="third", cast=RELEASED, waits=waits, uncontested_waits=waits, cpu_s=1.5, took_s=50),
    ]
    assert table(results, is_overloaded=False).splitlines() == [
        "scene  cast      rejected  preempted  pods  median  longest  uncontested    CPU  took",
        "third  baseline        12          0     0       -        -            -      -   9 s  a remark",
        "third  released         0          0     3   0.3 s  >21.0 s      >21.0 s  1.5 s  50 s  FAILED",
        "FAILED third, released: an uncontested pod waited >21.0 s, and the goal is 2 s",
    ]
