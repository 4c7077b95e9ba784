"""Parses the numbers, quantities, durations and dates in a table of jobs, in the formats of different locales.

A value such as 1,500 or 02/03/2026 is ambiguous, so the rest of the table must settle the format. For example,
25/03/2026 in another cell shows that the day comes first. A value that stays ambiguous is an error.

If commas separate the cells, the point is the default decimal mark.
"""

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from typing import Final

from berth.api.quantity import parse_quantity
from berth.simulated.worlds.time_annotations import parse_seconds
from berth.tools.sources.table_rows import ON_REQUEST, Cell

_NUMBER: Final = r"[.,]?[0-9](?:[0-9.,'\u2019]|\s(?=[0-9]{3}(?![0-9])))*(?:[eE][+-]?[0-9]{1,2})?"
_WITH_UNIT: Final = re.compile(rf"\+?({_NUMBER})\s*([A-Za-z]*)")
_BY_DECIMAL_MARK: Final = {
    mark: re.compile(rf"([0-9]*|[1-9][0-9]{{0,2}}(?:[{other} '\u2019][0-9]{{3}})+)(?:[{mark}]([0-9]*))?([eE].*)?")
    for mark, other in (".,", ",.")
}
_MINUS_SIGNS: Final = ("-", "\u2212")
_ROUNDED: Final = re.compile(r"[0-9][.,][0-9]+[eE]\+?[0-9]+")  # as a spreadsheet shows 4294901760: 4.29E+09
_LONGEST: Final = 64  # characters of a value; no real one is longer
_CPU_UNITS: Final = {
    **dict.fromkeys(("", "core", "cores", "cpu", "cpus", "vcpu", "vcpus"), ""),
    **dict.fromkeys(("m", "milli", "millicores"), "m"),
}
_BYTE_UNITS: Final = {
    **dict.fromkeys(("", "b", "bytes"), ""),
    **{f"{prefix.lower()}{end}": prefix for prefix in "kMGT" for end in ("", "b")},
    **{f"{prefix.lower()}i{end}": f"{prefix}i" for prefix in "KMGT" for end in ("", "b")},
}
_MIN_BYTES: Final = 4 << 20  # no container runs with less, so a smaller bare number has another unit
_MAX_AMOUNT: Final = 10**15  # sums of such amounts stay within 64 bits
_TIME_UNITS: Final = {
    name: Decimal(seconds)
    for names, seconds in (
        ("ms", "0.001"),
        ("s sec secs second seconds", "1"),
        ("m min mins minute minutes", "60"),
        ("h hr hrs hour hours", "3600"),
        ("d day days", "86400"),
    )
    for name in names.split()
}
_CLOCK: Final = re.compile(r"(?:([0-9]+)(?:-| days?,? ))?([0-9]+):([0-5][0-9]):([0-5][0-9](?:[.,][0-9]+)?)")
_SHORT_CLOCK: Final = re.compile(r"[0-9]+:[0-5][0-9]")
_ISO_DURATION: Final = re.compile(r"p(?:([0-9]+d))?(?:t(.+))?")
_EPOCH_S: Final = range(10**9, 4 * 10**9)  # the years 2001 to 2096
_DAY_FIRST_OR_NOT: Final = re.compile(r"([0-9]{1,2})[/-]([0-9]{1,2})[/-](?:[0-9]{4}|[0-9]{2})(?![0-9])")
_DATE: Final = re.compile(
    r"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?"
    r"(?P<first>[0-9]{1,4}|[a-z]{3,9})(?P<mark>[./ -]) ?(?P<second>[0-9]{1,2}|[a-z]{3,9})(?:[./ -]|[.,] )"
    r"(?P<third>[0-9]{1,4})"
    r"(?:(?:t|,? (?:at )?)(?P<hour>[0-9]{1,2})(?P<rest>:[0-9]{2}(?::[0-9]{2}(?:[.,][0-9]+)?)?) ?(?P<half>[ap]m)?"
    r" ?(?P<zone>z|utc|gmt|[+-][0-9]{2}(?::?[0-9]{2})?)?(?: utc)?)?"
)
_MONTHS: Final = (
    *("january", "february", "march", "april", "may", "june"),
    *("july", "august", "september", "october", "november", "december"),
)
_YEARS: Final = range(1990, 2200)  # exports write earlier years, such as 1970, for "never"
_A_DATE: Final = "want a date such as 2026-03-02 08:00:00"
_A_DURATION: Final = "want a duration of up to 3650d, such as 90s, 1h30m or 1:30:00"


class TableValues:
    """Parses the numbers, durations and dates in one table of jobs. An invalid or ambiguous value raises `InputError`.

    *cells* are all cells of the table except those with names. They reveal whether 1,500 has a decimal comma, and
    whether 02/03/2026 has the day first. If the column *separator* is a comma, a decimal point is the default.
    """

    def __init__(self, cells: Iterable[Cell], separator: str) -> None:
        marks = set()
        self._orders = set[bool]()  # True if a date shows that the day comes first
        for cell in cells:
            if found := _DAY_FIRST_OR_NOT.match(cell.text):
                self._orders |= {index == 0 for index in (0, 1) if int(found[index + 1]) > len(_MONTHS)}
            elif (found := _WITH_UNIT.fullmatch(cell.text)) and len(readings := _readings(found[1])) == 1:
                marks |= set(readings)
        # A spreadsheet that writes decimal commas does not separate by commas.
        self._point_is_plain = separator == "," and "," not in marks
        self._has_decimals = bool(marks)
        self._mark = marks.pop() if len(marks) == 1 else ""
        self._has_zones: bool | None = None

    @property
    def lacks_zones(self) -> bool:
        return self._has_zones is False

    def count(self, cell: Cell, least: int, most: int) -> int:
        rule = f"want a whole number from {least} to {most}"
        found = _WITH_UNIT.fullmatch(cell.text)
        number = self._number(found[1], cell, rule) if found and not found[2] else None
        if number is None:
            raise cell.fault(rule)
        is_in_range = least <= number <= most
        if not is_in_range or number % 1:
            raise cell.fault(rule)
        return int(number)

    def integer(self, cell: Cell, least: int, most: int) -> int:
        """Parse a whole number that may be negative, and whose every digit matters.

        Such a number has no decimals, so 1,000 is a thousand unless the table shows that the comma is its decimal mark.
        """
        rule = f"want a whole number from {least} to {most}"
        is_negative = cell.text.startswith(_MINUS_SIGNS)
        if not re.fullmatch(_NUMBER, digits := cell.text[1:] if is_negative else cell.text.removeprefix("+")):
            raise cell.fault(rule)
        if _ROUNDED.fullmatch(digits):
            raise cell.fault("want all digits of a number, which a spreadsheet has rounded")
        number = self._number(digits, cell, rule, is_whole=True) * (-1 if is_negative else 1)
        if not least <= number <= most or number % 1:
            raise cell.fault(rule)
        return int(number)

    def quantity(self, cell: Cell) -> str:
        """Parse CPU or bytes into a Kubernetes quantity. A cell without a unit uses the unit in its column's title."""
        is_cpu = cell.column.meaning == "cpu"
        rule = "want an amount of CPU such as 2, 0.5 or 500m" if is_cpu else "want an amount such as 512Mi or 16Gi"
        if (found := _WITH_UNIT.fullmatch(cell.text)) is None:
            raise cell.fault(rule)
        number = self._number(found[1], cell, rule)
        unit = found[2] or cell.column.unit
        suffix = (_CPU_UNITS if is_cpu else _BYTE_UNITS).get(unit.lower())
        if suffix is None or unit == ("M" if is_cpu else "m"):  # for Kubernetes, these are millions and thousandths
            raise cell.fault(rule if found[2] else f"{rule}, or a known unit in the header")
        is_plain_bytes = not (is_cpu or unit)
        if is_plain_bytes and 0 < number < _MIN_BYTES:
            raise cell.fault(f"want a unit, in the cell as in 16Gi, or in the header as in {cell.column.meaning} (GiB)")
        if parse_quantity(text := f"{number:f}{suffix}") > _MAX_AMOUNT:
            raise cell.fault(rule)
        return text

    def duration_s(self, cell: Cell, rule: str = _A_DURATION) -> float:
        text = cell.text.lower()
        unit = cell.column.unit.lower()
        if _SHORT_CLOCK.fullmatch(text):
            if unit not in ("h:mm", "hh:mm", "m:ss", "mm:ss"):
                raise cell.fault("want hours, minutes and seconds as in 1:30:00, or (h:mm) or (mm:ss) in the header")
            text = f"{text}:00" if unit.startswith("h") else f"0:{text.zfill(5)}"
        if clock := _CLOCK.fullmatch(text):
            text = f"{clock[1] or 0}d{clock[2]}h{clock[3]}m{Decimal(clock[4].replace(',', '.')) * 1000:.0f}ms"
        elif iso := _ISO_DURATION.fullmatch(text):
            text = "".join(iso.groups(default=""))
        parts = _WITH_UNIT.findall(text)
        if not parts or _WITH_UNIT.sub("", text).strip(" ,"):
            raise cell.fault(rule)
        seconds = Decimal(0)
        for digits, name in parts:
            number = self._number(digits, cell, rule)
            size = _TIME_UNITS.get(name or (unit if len(parts) == 1 else ""))
            has_invalid_unit = size is None and (name or len(parts) > 1)
            if has_invalid_unit:
                raise cell.fault(rule)
            if size is None and number:
                either = "" if cell.column.meaning in ("run time", "checkpoint") else "a date, or "
                header = f"{cell.column.title if cell.column.meaning in ON_REQUEST else cell.column.meaning} (s)"
                raise cell.fault(f"want {either}a unit, in the cell as in 90s, or in the header as in {header}")
            seconds += number * (size or 0)
        try:
            return parse_seconds(f"{seconds:.3f}")
        except ValueError:
            raise cell.fault(rule) from None

    def moment(self, cell: Cell) -> tuple[float, bool]:
        """Parse a point in time. Return (Unix time, True) for a date, or (seconds, False) for an offset such as 90s."""
        if found := _DATE.fullmatch(cell.text.lower()):
            return self._date_s(found, cell), True
        if (found := _WITH_UNIT.fullmatch(cell.text)) and not found[2]:
            number = self._number(found[1], cell, _A_DATE)
            for seconds in (number, number / 1000):
                is_timestamp = int(seconds) in _EPOCH_S and not (cell.column.unit == "ms" and seconds == number)
                if is_timestamp:
                    if "e" in found[1].lower():
                        raise cell.fault("want all digits of a timestamp, which a spreadsheet has rounded")
                    return float(seconds), True
        return self.duration_s(cell, f"{_A_DATE}, or a time since the start such as 90s"), False

    def _number(self, digits: str, cell: Cell, rule: str, *, is_whole: bool = False) -> Decimal:
        readings = _readings(digits) if len(cell.text) <= _LONGEST else {}
        if not readings:
            raise cell.fault(rule)
        if len(set(readings.values())) == 1:
            return next(iter(readings.values()))
        if mark := self._mark or ("." if self._point_is_plain and "." in digits else ""):
            return readings[mark]
        if is_whole and not self._has_decimals:
            return max(readings.values())  # the reading in which the mark groups the digits
        whole, fraction = re.split("[.,]", digits)[:2]
        raise cell.fault(f"want a number with one reading, such as {whole}{fraction} or {whole}.{fraction}0")

    def _date_s(self, found: re.Match[str], cell: Cell) -> float:
        year, month, day = self._year_month_day(found, cell)
        hour = int(found["hour"] or 0)
        if found["half"]:
            hour = hour % 12 + 12 * (found["half"] == "pm") if hour in range(13) else -1
        zone = "Z" if found["zone"] in ("z", "utc", "gmt") or cell.column.unit.lower() == "utc" else ""
        zone = found["zone"] if (found["zone"] or "z")[0] in "+-" else zone
        if self._has_zones not in (None, bool(zone)):
            raise cell.fault("want a time zone in all dates or in none")
        self._has_zones = bool(zone)
        if len(year) == len("yy"):
            year = f"20{year}"
        if month.isalpha():
            month = str(next((number for number, name in enumerate(_MONTHS, 1) if name.startswith(month)), 0))
        with suppress(ValueError):
            date = datetime.fromisoformat(f"{year}-{month:0>2}-{day:0>2}T{hour:02}{found['rest'] or ':00'}{zone}")
            if date.year in _YEARS:
                return (date if zone else date.replace(tzinfo=UTC)).timestamp()
        raise cell.fault(_A_DATE)

    def _year_month_day(self, found: re.Match[str], cell: Cell) -> tuple[str, str, str]:
        first, second, third = found.group("first", "second", "third")
        if first.isalpha():
            return third, first, second
        if len(first) == len("yyyy"):
            return first, second, third
        is_day_first = second.isalpha() or found["mark"] == "." or int(first) == int(second)
        if is_day_first:
            return third, second, first
        stated = {"d": {True}, "m": {False}}.get(cell.column.unit[:1].lower())
        orders = stated or self._orders
        if len(orders) != 1:
            forms = "the year first as in 2026-03-02, or (dd/mm/yyyy) or (mm/dd/yyyy) in the header"
            raise cell.fault(f"the table does not show whether the day or the month comes first: want {forms}")
        return (third, second, first) if True in orders else (third, first, second)


def _readings(digits: str) -> dict[str, Decimal]:
    """Return the value of *digits* for each possible decimal mark: ``1,500`` is 1500 with "." and 1.5 with ","."""
    found = {mark: form.fullmatch(digits) for mark, form in _BY_DECIMAL_MARK.items()}
    return {
        mark: Decimal(f"0{re.sub('[^0-9]', '', match[1])}{f'.{match[2]}' if match[2] else ''}{match[3] or ''}")
        for mark, match in found.items()
        if match
    }
