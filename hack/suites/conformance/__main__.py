"""Runs the vectors, and reports how many results equal kube-scheduler's.

    python -m hack.suites.conformance --groups resources,taints --by-plugin
    python -m hack.suites.conformance --release 1.36.3 FOLDER

Exit code 0 if all that was compared is equal, 1 if anything differs, 2 if the vectors cannot be read.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from hack.suites.conformance.records import VECTORS, VectorError
from hack.suites.conformance.report import Report
from hack.suites.conformance.runner import ALL_PARTS, Selection, run

from berth.core.config.releases import MINORS
from berth.core.config.versions import ROWS

EQUAL: Final = 0
DIFFERENT: Final = 1
UNREADABLE: Final = 2


def main(arguments: Sequence[str] | None = None) -> int:
    options = _parser().parse_args(arguments)
    selection = Selection(groups=frozenset(options.groups), parts=tuple(options.parts), releases=tuple(options.release))
    try:
        report = run(options.paths, selection, options.show)
    except VectorError as error:
        print(f"error: {error}", file=sys.stderr)
        return UNREADABLE
    if options.json:
        print(report.json(by_plugin=options.by_plugin))
    else:
        print("\n".join(report.lines(by_plugin=options.by_plugin)))
    for line in _release_advice(report):
        print(line, file=sys.stderr)
    return DIFFERENT if report.differs else EQUAL


def _release_advice(report: Report) -> Iterator[str]:
    """Name ``--release`` for each version that differs, if its patch releases do not all decide alike."""
    differing = {row.version for row in report.rows() if row.equal < row.total}
    for row in ROWS:
        if row.minor in differing and row.at_patch(0).behaviours != row.behaviours:
            yield (
                f"note: {row.minor} was read as {row.minor}.{row.patch}. Older patch releases decide otherwise;"
                f" if one of them was recorded, name it with --release {row.minor}.N"
            )


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m hack.suites.conformance", description="Compare the core's decisions with recorded ones."
    )
    parser.add_argument(
        "paths", metavar="PATH", nargs="*", type=Path, default=[VECTORS], help="files or folders; default: all vectors"
    )
    parser.add_argument("--groups", type=_names, default=(), metavar="A,B", help="only vectors of these groups")
    parser.add_argument("--parts", type=_parts, default=ALL_PARTS, metavar="A,B", help=f"only {', '.join(ALL_PARTS)}")
    parser.add_argument(
        "--release",
        type=_release,
        action="append",
        default=[],
        metavar="X.Y.Z",
        help="the patch release that gave the vectors of X.Y; default: the newest; once for each version",
    )
    parser.add_argument("--by-plugin", action="store_true", help="count scores and hints by plugin as well")
    parser.add_argument("--show", type=int, default=3, metavar="N", help="how many differences of each line to tell")
    parser.add_argument("--json", action="store_true", help="print JSON")
    return parser


def _names(text: str) -> tuple[str, ...]:
    return tuple(name.strip() for name in text.split(",") if name.strip())


def _release(text: str) -> str:
    minor, _, patch = text.rpartition(".")
    if minor not in MINORS or not patch.isdecimal():
        raise argparse.ArgumentTypeError(f"want a patch release of {', '.join(MINORS)}, such as 1.36.3; got {text!r}")
    return text


def _parts(text: str) -> tuple[str, ...]:
    names = _names(text)
    unknown = [name for name in names if name not in ALL_PARTS]
    if unknown or not names:
        raise argparse.ArgumentTypeError(f"unknown part {', '.join(unknown)!r}; the parts are {', '.join(ALL_PARTS)}")
    return tuple(part for part in ALL_PARTS if part in names)


if __name__ == "__main__":
    sys.exit(main())
