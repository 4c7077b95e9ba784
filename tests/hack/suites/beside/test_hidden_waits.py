"""The comparison of Berth's gauges with the pending pods."""

import pytest
from hack.suites.beside.hidden_waits import HiddenWaits, num_counted

QUEUES = """# TYPE scheduler_pending_pods gauge
scheduler_pending_pods{queue="active"} 1
scheduler_pending_pods{queue="unschedulable"} 2.0
scheduler_pending_pods_total 100
scheduler_goroutines{operation="binding"} 100
"""
HELD_BACK = 'berth_pods_held_back{reason="other_scheduler"} 4\n'


@pytest.mark.parametrize(
    ("page", "counted"),
    [
        pytest.param(QUEUES + HELD_BACK, 7, id="the series of both gauges are added"),
        pytest.param(QUEUES, 3, id="a missing gauge counts no pod"),
        pytest.param("", 0, id="so does an empty page"),
    ],
)
def test_the_pods_that_a_page_counts(page, counted):
    assert num_counted(page) == counted


@pytest.mark.parametrize(
    ("samples", "finding"),
    [
        pytest.param([(0, "a")] * 5, "the metrics counted 0 of 1 waiting pods", id="a pod stays uncounted"),
        pytest.param([(1, "abc")] * 5, "the metrics counted 1 of 3 waiting pods", id="only some pods are counted"),
        pytest.param(
            [(0, "a")] * 5 + [(0, "")], "the metrics counted 0 of 1 waiting pods", id="a binding hides nothing"
        ),
        pytest.param([(0, "a")] * 4, "", id="a short wait needs no gauge"),
        pytest.param([(2, "ab")] * 9, "", id="all pods are counted"),
        pytest.param([(0, each) for each in "abcdefgh"], "", id="each sample meets another young pod"),
        pytest.param([(1, "a"), (0, "a"), (0, "a")] * 4, "", id="some samples meet a pod during an attempt"),
    ],
)
def test_a_wait_is_hidden_if_the_gauges_miss_it_for_seconds(samples, finding):
    waits = HiddenWaits()
    for now_s, (counted, pending) in enumerate(samples):
        waits.note(now_s, counted, pending)
    assert waits.finding == finding
