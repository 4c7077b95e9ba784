"""The flag ``--input-limit``, which changes the limits on a command's files."""

from argparse import ArgumentParser, ArgumentTypeError, Namespace
from contextlib import suppress

from berth.api.quantity import value
from berth.simulated.worlds.input_limits import FLAG, InputLimits


def add_limit_flag(parser: ArgumentParser) -> None:
    parser.add_argument(
        FLAG,
        action="append",
        default=[],
        type=_limit,
        metavar="NAME=QUANTITY",
        help=f"change a limit on the input files, as in bytes=8Gi; the names are {', '.join(InputLimits._fields)}",
    )


def limits_of(args: Namespace) -> InputLimits:
    return InputLimits(**dict(args.input_limit))


def limit_flags(args: Namespace) -> list[str]:
    """Return the arguments that give another command the same limits."""
    return [f"{FLAG}={name}={amount}" for name, amount in args.input_limit]


def _limit(text: str) -> tuple[str, int]:
    name, _, quantity = text.partition("=")
    if name not in InputLimits._fields:
        raise ArgumentTypeError(f"want one of the names {', '.join(InputLimits._fields)}, got {name!r}")
    with suppress(ValueError):
        if not quantity.endswith("m") and (amount := value(quantity)) > 0:  # "m" would mean thousandths
            return name, amount
    raise ArgumentTypeError(f"want a positive number, with a suffix such as k, M or Gi, got {quantity!r}")
