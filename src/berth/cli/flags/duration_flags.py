"""The argparse types of flags that take a duration. All have the grammar of `parse_with_days`.

`berth run` keeps Go's grammar, and so do the commands that check its flags: `config`, `doctor` and `plugin list`.
"""

from argparse import ArgumentTypeError

from berth.api.durations import Duration, parse_with_days


def seconds(text: str) -> float:
    """Parse a duration that must not be negative."""
    duration = _duration(text)
    if duration.ns < 0:
        raise ArgumentTypeError(f"must not be negative, got {text!r}")
    return duration.seconds


def go_duration(text: str) -> str:
    """Rewrite a duration for the flag of `berth run` that has the same name. An empty text means unset."""
    return text and str(_duration(text))


def named_go_durations(text: str) -> str:
    """Rewrite each duration of ``NAME=DURATION,...`` like `go_duration`. The flag of `berth run` checks the rest."""
    entries = (each.partition("=") for each in text.split(","))
    return ",".join(name + equals + go_duration(duration) for name, equals, duration in entries)


def _duration(text: str) -> Duration:
    try:
        return parse_with_days(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None
