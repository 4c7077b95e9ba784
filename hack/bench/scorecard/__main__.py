"""Useful GPU time, waits and shares on ordinary workloads, compared with the last release. Fails on a regression.

python -m hack.bench scorecard [--only long typo] [--seeds 1-20] [--baseline COMMIT]

The scheduler has the configuration of the guide for GPUs, and runs in virtual time, so no figure but the CPU time
depends on the machine. With a flag that changes a setting, the baseline is the same tree with the guide's settings.
"""

import argparse
import os
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import yaml
from e2e.image import ROOT
from e2e.released import LAST, find
from hack.bench.scorecard import figures, results
from hack.bench.scorecard.catalog import NAMES, cases_of
from hack.bench.scorecard.results import Request, Result, Variant
from hack.bench.scorecard.trees import results_for
from hack.bench.scorecard.verdict import changes_of, regressions

_SEEDS: Final = "1-8"  # as many as two cores run in under 20 minutes
_LEAST_SEEDS: Final = 5  # fewer seeds say too little about the noise
_SHARE: Final = "share "


def _seeds(text: str) -> range:
    first, _, last = text.partition("-")
    if not (first.isdecimal() and (last or first).isdecimal() and int(first) <= int(last or first)):
        raise argparse.ArgumentTypeError(f"want a seed or a range such as 1-20, got {text!r}")
    return range(int(first), int(last or first) + 1)


def _setting(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals:
        raise argparse.ArgumentTypeError(f"want KEY=VALUE, got {text!r}")
    return key, value


def _tree(text: str) -> str:
    if Path(text, "src/berth").is_dir():
        return str(Path(text).resolve())
    if commit := LAST if text == LAST else find(text):
        return commit
    raise argparse.ArgumentTypeError(f"want a commit or a folder with src/berth, got {text!r}")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        description=__doc__, epilog=figures.__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--only", nargs="+", choices=NAMES, default=NAMES, metavar="WORKLOAD", help=", ".join(NAMES))
    add("--seeds", type=_seeds, default=_SEEDS, help="of the random workloads; default: %(default)s")
    add("--tree", type=_tree, default=str(ROOT), help="the commit or folder to measure; default: the checkout")
    add("--baseline", type=_tree, help="the commit or folder to compare with; default: the last release")
    add("--save", type=Path, metavar="FILE", help="write the figures of each run of the measured tree")
    add("--load", type=Path, nargs="+", default=[], metavar="FILE", help="reuse runs that --save has written")
    add("--processes", type=int, default=os.cpu_count(), help="default: one for each core")
    add("--rename", action="store_true", help="rename all nodes and jobs, which must not fail the scorecard")
    add = parser.add_argument_group("settings").add_argument
    pairs = {"type": _setting, "action": "append", "default": [], "metavar": "KEY=VALUE"}
    add("--without-quotas", action="store_true")
    add("--quota-arg", **pairs, help="an argument of CapacityScheduling, such as interruptedGangsPreempt=false")
    add("--held-room", **pairs, help="a field of heldRoom, such as giveUpAfter=6h")
    add("--queue-annotation", **pairs, help="an annotation of every queue, such as berth.dev/min-run-time=1h")
    return parser


def _table(title: str, cells: Mapping[str, Mapping[str, str]]) -> Iterator[str]:
    """Yield a line for each workload. *cells* are by workload and figure. The teams' shares end each line."""
    columns = [name for name in next(iter(cells.values())) if not name.startswith(_SHARE)]
    rows = [[title, *columns, "each team's share %"]]
    for workload, row in cells.items():
        shares = " ".join(text for name, text in row.items() if name.startswith(_SHARE))
        rows.append([workload, *(row[name] for name in columns), shares])
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for name, *numbers, shares in rows:
        yield "  ".join([name.ljust(widths[0]), *map(str.rjust, numbers, widths[1:], strict=False), shares])


def _decimals(figure: str) -> int:
    if figure.startswith(_SHARE) or figure in ("destroyed", "CPU s"):
        return 0
    return 1 if figure.endswith("%") or figure == "evictions" else 2


def _report(old: Sequence[Result], new: Sequence[Result]) -> Iterator[str]:
    means: dict[str, dict[str, str]] = {}
    differences: dict[str, dict[str, str]] = {}
    for workload, by_figure in changes_of(old, new).items():
        for figure, change in by_figure.items():
            decimals = _decimals(figure)
            error = f"±{change.error:.{decimals}f}" if change.seeds > 1 else ""
            means.setdefault(workload, {})[figure] = f"{change.old + change.mean:.{decimals}f}"
            differences.setdefault(workload, {})[figure] = f"{change.mean:+z.{decimals}f}{error}"
    yield from _table("mean of the seeds", means)
    yield ""
    yield from _table("change ± standard error", differences)


def main(words: Sequence[str]) -> int:
    options = _parser().parse_args(words)
    variant = Variant(
        has_quotas=not options.without_quotas,
        quota_args={key: yaml.safe_load(value) for key, value in options.quota_arg},
        held_room=dict(options.held_room),
        queue_annotations=dict(options.queue_annotation),
        name_prefix="renamed-" if options.rename else "",
    )
    baseline = options.baseline or (LAST if variant == Variant() else options.tree)
    cases = list(cases_of(options.only, options.seeds))
    known = [result for path in (results.STORED, *options.load) for result in results.read(path)]
    new = results_for(Request(options.tree, cases, variant, options.processes), known)
    if options.save:
        results.write(new, options.save)
    old = results_for(Request(baseline, cases, Variant(), options.processes), [*known, *new])
    print(*_report(old, new), "", sep="\n")
    if 0 < len({seed for _, seed in cases} - {0}) < _LEAST_SEEDS:
        print(f"There is no verdict, because a random workload needs at least {_LEAST_SEEDS} seeds.")
        return 0
    found = list(regressions(changes_of(old, new), baseline))
    print(*found or [f"No figure is worse than with {baseline}, beyond its noise and its margin."], sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
