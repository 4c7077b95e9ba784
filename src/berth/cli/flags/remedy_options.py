"""Converts the flags of the search for remedies to its settings."""

from argparse import Namespace

from berth.tools.remedies.disruption_prices import parse_prices
from berth.tools.remedies.search import SearchOptions


def search_options(args: Namespace) -> SearchOptions:
    """Return the settings of the search from the flags. Raises `InputError`."""
    depth = 3 if args.deep else 2
    has_all_kinds = args.all or args.output in ("json", "yaml")  # programs rely on the whole list
    return SearchOptions(
        has_all_kinds=has_all_kinds,
        prices=parse_prices(args.price),
        depth=depth,
        show_all=args.all,
        time_s=args.time,
        suggests_flags=args.output != "html",
    )
