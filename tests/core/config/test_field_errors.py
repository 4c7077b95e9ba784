import pytest

from berth.api.durations import Duration
from berth.core.config.field_errors import (
    ConfigError,
    Fault,
    FaultKind,
    closest,
    duplicate,
    forbidden,
    independent,
    invalid,
    not_supported,
    other,
)
from berth.core.config.field_errors import required as required_fault

LINES = {
    "a number is bare": (invalid("a.b", 7, "too large"), "a.b: Invalid value: 7: too large"),
    "a text is quoted": (invalid("a", 'x"y', "odd"), r'a: Invalid value: "x\"y": odd'),
    "a duration is shown as written": (invalid("a", Duration.parse("90s"), "odd"), 'a: Invalid value: "1m30s": odd'),
    "nothing is null": (invalid("a", None, "odd"), "a: Invalid value: null: odd"),
    "a structure is JSON": (invalid("a", [{"b": 1}], "odd"), 'a: Invalid value: [{"b": 1}]: odd'),
    "required has no value": (required_fault("a", "say it"), "a: Required value: say it"),
    "required needs no detail": (required_fault("a"), "a: Required value"),
    "forbidden has no value": (forbidden("a", "gate is off"), "a: Forbidden: gate is off"),
    "duplicate has no detail": (duplicate("a", "x"), 'a: Duplicate value: "x"'),
    "not supported lists what is": (
        not_supported("a", "z", ["x", "y"]),
        'a: Unsupported value: "z": supported values: "x", "y"',
    ),
    "strict tells only the detail": (
        Fault("a", FaultKind.STRICT, detail='unknown field "a"'),
        'strict decoding error: unknown field "a"',
    ),
    "every kind of line break becomes a space": (
        Fault("a", FaultKind.STRICT, detail='unknown field "a\r\x0b\u2028b"'),
        'strict decoding error: unknown field "a   b"',
    ),
    "a fault of no place": (other("", "cannot read"), "cannot read"),
    "the place comes first and the guess last": (
        Fault("a", FaultKind.INVALID, 1, "odd", meant="b", place="f.yaml:3"),
        'f.yaml:3: a: Invalid value: 1: odd; did you mean "b"?',
    ),
    "line breaks never split a fault": (other("a", "one\ntwo"), "a: one two"),
}


@pytest.mark.parametrize(("fault", "line"), LINES.values(), ids=LINES.keys())
def test_a_fault_is_one_line(fault: Fault, line: str) -> None:
    assert str(fault) == line


def test_the_error_carries_every_fault_a_line_each() -> None:
    faults = [other("a", "one"), other("b", "two")]
    error = ConfigError(iter(faults))
    assert error.faults == tuple(faults)
    assert str(error) == "a: one\nb: two"


GUESSES = {
    "letters swapped": ("profilse", "profiles"),
    "case aside": ("PREFILTER", "preFilter"),
    "a letter missing": ("profile", "profiles"),
    "a short name": ("nmae", "name"),
    "nothing close": ("extender", ""),
    "alike, and yet another name": ("coscheduling", ""),
}


@pytest.mark.parametrize(("name", "meant"), GUESSES.values(), ids=GUESSES)
def test_a_slip_finds_the_name_that_was_meant(name: str, meant: str) -> None:
    assert closest(name, ["profiles", "preFilter", "name", "gangscheduling"]) == meant


FOLLOWS = {
    "the same place": (required_fault("a.b"), invalid("a.b", 1, "x")),
    "a place below": (required_fault("a[0].c"), invalid("a", 1, "x")),
    "the field that was meant": (required_fault("a.name"), Fault("a.nmae", FaultKind.STRICT, meant="name")),
    "a rule that compares fields": (
        invalid("leaderElection.leaseDuration", 1, "x"),
        invalid("leaderElection.renewDeadline", 1, "x"),
    ),
}


@pytest.mark.parametrize(("fault", "first"), FOLLOWS.values(), ids=FOLLOWS)
def test_a_fault_that_may_only_follow_from_another_is_left_out(fault: Fault, first: Fault) -> None:
    assert independent([fault, required_fault("ab")], [first]) == [required_fault("ab")]
