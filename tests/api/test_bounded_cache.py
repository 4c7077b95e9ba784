"""Results for small arguments are cached; others are computed each time."""

import pytest

from berth.api.bounded_cache import bounded_cache


def test_only_results_for_small_arguments_are_cached() -> None:
    asked: list[str] = []

    @bounded_cache
    def length(text: str) -> int:
        asked.append(text[:5])
        return len(text)

    assert [length(text) for text in ("small", "small", "large" * 1000, "large" * 1000)] == [5, 5, 5000, 5000]
    assert asked == ["small", "large", "large"]


def test_errors_are_not_cached() -> None:
    @bounded_cache
    def refuse(text: str) -> int:
        raise ValueError(text)

    for _ in range(2):
        with pytest.raises(ValueError, match="no"):
            refuse("no")
