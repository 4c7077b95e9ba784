import pytest

from berth.cli.terminal.time_left import TimeLeft

CASES = {
    "the speed so far gives the seconds left": (30, 0.4, "40 %, about 60 s left"),
    "a long time is given in minutes": (300, 0.4, "40 %, about 10 min left"),
    "the first moments give no estimate": (1, 0.4, "40 %"),
    "work without progress gives no estimate": (30, 0.1, "10 %"),
    "work that has grown gives no estimate": (30, 0.05, "5 %"),
    "the last steps give no estimate": (30, 1.0, "100 %"),
}


@pytest.mark.parametrize(("after_s", "share_done", "text"), CASES.values(), ids=CASES)
def test_the_time_left(after_s, share_done, text):
    time_left = TimeLeft(1000.0, 0.1)
    time_left.share_done = share_done
    assert time_left.text(1000.0 + after_s) == text
