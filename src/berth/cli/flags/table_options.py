"""The flag ``--column``, which names the optional columns of a table of jobs."""

from argparse import ArgumentParser, ArgumentTypeError, Namespace

from berth.simulated.worlds.snapshot import InputError
from berth.tools.sources.table_rows import ON_REQUEST


def add_table_options(parser: ArgumentParser) -> None:
    parser.add_argument_group("tables of jobs").add_argument(
        "--column",
        action="append",
        default=[],
        type=_field_and_title,
        metavar="FIELD=TITLE",
        help="read the jobs' priority or checkpoint interval from this column, as in priority=Prio or "
        "checkpoint=Interval; may be repeated",
    )


def column_titles(options: Namespace) -> dict[str, str]:
    """Return the title of the column that ``--column`` names for each field. Raises `InputError`."""
    titles: dict[str, str] = {}
    for field, title in options.column:
        if titles.setdefault(field, title) != title:
            raise InputError(f"--column {field}: want one title, got {titles[field]!r} and {title!r}")
    return titles


def _field_and_title(text: str) -> tuple[str, str]:
    field, _, title = map(str.strip, text.partition("="))
    if field.lower() not in ON_REQUEST or not title:
        raise ArgumentTypeError(f"want {' or '.join(f'{each}=TITLE' for each in ON_REQUEST)}, got {text!r}")
    return field.lower(), title
