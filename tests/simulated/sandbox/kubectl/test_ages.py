"""Ages in kubectl's format."""

from datetime import UTC, datetime

import pytest

from berth.simulated.sandbox.kubectl.ages import human, since

NOW = datetime(2026, 1, 1, 12, 0, 0, tzinfo=UTC)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (-5, "<invalid>"),
        (-0.5, "0s"),
        (0, "0s"),
        (119, "119s"),
        (120, "2m"),
        (125, "2m5s"),
        (599, "9m59s"),
        (600, "10m"),
        (10799, "179m"),
        (10800, "3h"),
        (10860, "3h1m"),
        (28799, "7h59m"),
        (28800, "8h"),
        (172_799, "47h"),
        (172_800, "2d"),
        (176_400, "2d1h"),
        (691_200, "8d"),
        (63_071_999, "729d"),
        (63_072_000, "2y"),
        (63_158_400, "2y1d"),
        (252_288_000, "8y"),
    ],
)
def test_spans_of_time_are_short_and_rounded_down(seconds: float, text: str) -> None:
    assert human(seconds) == text


def test_an_unknown_moment_is_an_unknown_age() -> None:
    assert since(None, NOW) == "<unknown>"
    assert since("2026-01-01T11:59:30Z", NOW) == "30s"
