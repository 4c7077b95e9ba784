"""Quantities."""

import math
from collections.abc import Mapping
from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st

from berth.api.number_parsing import MAX_INT64, MIN_INT64
from berth.api.quantity import (
    QuantityError,
    milli,
    nano_value,
    parse_quantity,
    value,
    whole,
    wrapped,
)

AMOUNTS: Mapping[str, tuple[str, Fraction | int]] = {
    "a whole number": ("12", 12),
    "thousandths": ("250m", Fraction(1, 4)),
    "millionths": ("5u", Fraction(5, 10**6)),
    "billionths": ("5n", Fraction(5, 10**9)),
    "a kilo": ("3k", 3000),
    "a decimal exa": ("2E", 2 * 10**18),
    "a kibi": ("3Ki", 3072),
    "an exbi": ("2Ei", 2 * 2**60),
    "an exponent": ("2e3", 2000),
    "an exponent with a sign": ("2E+3", 2000),
    "a negative exponent": ("1500e-3", Fraction(3, 2)),
    "a fraction": ("0.5", Fraction(1, 2)),
    "a fraction of a gibi": ("0.5Gi", 2**29),
    "a fraction without a whole": (".5", Fraction(1, 2)),
    "a whole without a fraction": ("2.", 2),
    "a plus": ("+1", 1),
    "a minus": ("-1500m", Fraction(-3, 2)),
    "less than a billionth is a billionth": ("0.1n", Fraction(1, 10**9)),
    "a billionth and a bit is two": ("1.000000000001n", Fraction(2, 10**9)),
    "leading zeros": ("007", 7),
    "the largest": ("9223372036854775807", MAX_INT64),
    "one more than the largest is kept": ("9223372036854775808", MAX_INT64 + 1),
    "too many exbi are capped": ("16Ei", MAX_INT64),
    "many digits are kept": ("12345678901234567890123", 12345678901234567890123),
    "an exponent of which 32 bits are nothing": ("7e4294967296", 7),
    "a power of ten is kept": ("1e30", 10**30),
}


@pytest.mark.parametrize(("text", "want"), AMOUNTS.values(), ids=AMOUNTS.keys())
def test_quantities_are_read_exactly(text: str, want: Fraction | int) -> None:
    assert parse_quantity(text) == want


@pytest.mark.parametrize(
    "text",
    [
        "",
        " 1",
        "1 ",
        "1 Gi",
        "1gi",
        "1KI",
        "1mi",
        "k",
        ".",
        "-",
        "1..2",
        "1e",
        "1e1.5",
        "0x10",
        "1_000",
        "NaN",
        "inf",
        "\u0661",
        "1e9223372036854775808",
    ],
)
def test_other_texts_are_no_quantities(text: str) -> None:
    with pytest.raises(QuantityError) as caught:
        parse_quantity(text)
    assert caught.value.text == text
    assert repr(text) in str(caught.value)


@pytest.mark.slow
@pytest.mark.parametrize(
    "text", ["1" * 10**6 + "x", "1e" + "9" * 5000, "." * 10**6], ids=["digits", "exponent", "dots"]
)
def test_an_error_repeats_no_more_than_the_beginning_of_a_long_text(text: str) -> None:
    with pytest.raises(QuantityError, match=f"and {len(text)} characters in all") as caught:
        parse_quantity(text)
    assert len(str(caught.value)) < 300


ROUNDED: Mapping[str, tuple[str, int, int]] = {
    "half a unit is one": ("500m", 1, 500),
    "a unit and a bit is two": ("1000001u", 2, 1001),
    "less than a thousandth is one": ("1u", 1, 1),
    "nothing is nothing": ("0", 0, 0),
    "away from zero": ("-1500m", -2, -1500),
}


@pytest.mark.parametrize(("text", "units", "thousandths"), ROUNDED.values(), ids=ROUNDED.keys())
def test_amounts_are_rounded_up(text: str, units: int, thousandths: int) -> None:
    assert (value(text), milli(nano_value(text))) == (units, thousandths)


# Made by apimachinery 0.37.2: texts in canonical form, added up, then Value() and MilliValue() of the sum.
BEYOND_64_BITS: Mapping[str, tuple[tuple[str, ...], int, int]] = {
    "thousandths overflow": (("9223372036854775807",), MAX_INT64, -1000),
    "two of the largest": (("9223372036854775807", "9223372036854775807"), -2, -2000),
    "one more than the largest": (("9223372036854775808",), MIN_INT64, 0),
    "few digits and many zeros are nothing": (("10E",), 0, 0),
    "so are sums of them": (("9E", "9E"), 0, 0),
    "a sum with a digit at the end": (("9E", "9E", "1"), -446744073709551615, -4022215940522376216),
    "many digits and few zeros": (("123456789012345678k",), -5670419503621183312, -7269072992350965888),
    "exbi are capped": (("9223372036854775807",), MAX_INT64, -1000),
    "a huge power of ten": (("1e300",), 0, 0),
    "5000 ones": (("1" * 5000,), 8198552921648689607, 8198552921648689496),
    "5000 ones, twice": (("1" * 5000, "1" * 5000), -2049638230412172402, -2049638230412172624),
}


@pytest.mark.parametrize(("texts", "units", "thousandths"), BEYOND_64_BITS.values(), ids=BEYOND_64_BITS.keys())
def test_amounts_beyond_64_bits_are_what_upstream_makes_of_them(
    texts: tuple[str, ...], units: int, thousandths: int
) -> None:
    nano = sum(map(nano_value, texts))
    assert (whole(nano), milli(nano)) == (units, thousandths)


digits = st.builds(str.__mul__, st.text("0123456789", min_size=1, max_size=9), st.integers(1, 5000))
suffixes = st.sampled_from(["", "n", "m", "k", "E", "Ki", "Ei"]) | st.builds("e{}".format, st.integers(-(10**9), 10**9))


@pytest.mark.slow
@given(digits, digits, suffixes)
def test_every_quantity_that_the_api_server_accepts_can_be_read(number: str, fraction: str, suffix: str) -> None:
    for text in (f"{number}{suffix}", f"{number}.{fraction}{suffix}", f"-.{fraction}{suffix}"):
        nano = nano_value(text)
        assert MIN_INT64 <= whole(nano) <= MAX_INT64
        assert MIN_INT64 <= milli(nano) <= MAX_INT64


@given(st.integers(0, 10**15), digits)
def test_long_digits_with_a_long_exponent_are_the_number_that_is_left(number: int, rest: str) -> None:
    assert value(f"{number}{rest}e-{len(rest)}") == number + (rest.strip("0") != "")


@given(st.integers(0, 10**15), st.sampled_from(["", "n", "u", "m", "k", "M", "Ki", "Mi", "e2", "e-2"]))
def test_reading_agrees_with_fractions(number: int, suffix: str) -> None:
    powers = {"n": -9, "u": -6, "m": -3, "": 0, "k": 3, "M": 6, "e2": 2, "e-2": -2}
    binary = {"Ki": 2**10, "Mi": 2**20}
    scale = Fraction(binary[suffix]) if suffix in binary else Fraction(10) ** powers[suffix]
    want = min(number * scale, Fraction(MAX_INT64)) if suffix in binary else number * scale
    assert parse_quantity(f"{number}{suffix}") == want
    units = math.ceil(want)
    assert units > MAX_INT64 or value(f"{number}{suffix}") == units


@given(st.integers(-(10**30), 10**30))
def test_whole_units_fit_64_bits(nano: int) -> None:
    assert MIN_INT64 <= whole(nano) <= MAX_INT64


@given(st.integers(MIN_INT64, MAX_INT64), st.integers(MIN_INT64, MAX_INT64))
def test_wrapping_keeps_the_low_64_bits(one: int, other: int) -> None:
    total = wrapped(one + other)
    assert MIN_INT64 <= total <= MAX_INT64
    assert (total - one - other) % 2**64 == 0
    assert wrapped(one) == one
