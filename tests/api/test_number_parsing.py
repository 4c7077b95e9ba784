"""Parsing numbers."""

from collections.abc import Mapping

import pytest
from hypothesis import given
from hypothesis import strategies as st

from berth.api.number_parsing import is_older, parse_int64

INTEGERS: Mapping[str | None, int | None] = {
    "0": 0,
    "-0": 0,
    "+7": 7,
    "007": 7,
    "-9223372036854775808": -(2**63),
    "9223372036854775808": None,
    "": None,
    None: None,
    " 1": None,
    "1_000": None,
    "1e3": None,
    "٣": None,
    "0" * 5000 + "7": 7,
    "1" * 5000: None,
    "-" + "1" * 5000: None,
    "0" * 10**6 + "x": None,
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("text", "want"), INTEGERS.items(), ids=[str(text)[:20] for text in INTEGERS])
def test_integers_in_texts(text: str | None, want: int | None) -> None:
    assert parse_int64(text) == want


@given(st.integers(0, 10**30), st.integers(0, 10**30))
def test_resource_versions_compare_as_numbers(one: int, other: int) -> None:
    assert is_older(str(one), str(other)) is (one < other)


@pytest.mark.parametrize(("version", "than"), [("", "7"), ("7", ""), ("a7", "8"), ("7", "v8")])
def test_other_resource_versions_cannot_be_compared(version: str, than: str) -> None:
    assert not is_older(version, than)


def test_resource_versions_may_be_long() -> None:
    assert is_older("1" * 5000, "1" * 5001)
