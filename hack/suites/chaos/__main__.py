"""`python -m hack.suites.chaos --seed N`: runs all chaos suites. Exits with 1 on any violation.

All random choices come from the seed. A failed run prints the command that repeats it.
"""

import argparse
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from e2e.controlplane import build
from hack.suites.api_servers import cluster_named
from hack.suites.chaos.gangs import GANG_SUITES
from hack.suites.chaos.network import TABLES, play_table
from hack.suites.chaos.production import CHECKOUT, PRODUCTION_SUITES, run_production_suite
from hack.suites.chaos.scenarios import SUITES
from hack.suites.chaos.stage import Figures, Stage
from testkit.servers.clusters import Cluster

SUITES_BY_SERVER = {
    "embedded": [name for name in SUITES if name not in GANG_SUITES],
    "real": [*SUITES],
    "production": [*PRODUCTION_SUITES],
    **{name: [*table.scenes] for name, table in TABLES.items()},
}


def run_suite(name: str, cluster: Cluster, folder: Path, seed: int) -> Figures:
    """Run one suite on an empty cluster, which is empty again afterwards."""
    with Stage(cluster, folder, seed) as stage:
        try:
            SUITES[name](stage)
            return stage.finish()
        finally:
            stage.clear()


def command(seed: int, server: str, suite: str) -> str:
    """The command that repeats one suite."""
    return f"make chaos SEED={seed} ARGS='--server {server} --suite {suite}'"


def main(words: Sequence[str] | None = None) -> int:
    arguments = _parser().parse_args(words)
    began_s = time.monotonic()
    totals: list[Figures] = []
    with tempfile.TemporaryDirectory(prefix="berth-chaos-") as temporary:
        folder = Path(temporary)
        if arguments.logs:
            folder = arguments.logs.resolve()
            folder.mkdir(parents=True)
        for server in arguments.server or SUITES_BY_SERVER:
            for name, figures in _run_on(server, folder, arguments):
                totals.append(figures)
                _tell(name, server, arguments.seed, figures)
    if not totals:
        sys.exit("none of these suites runs on these servers")
    violations = sum(len(figures.violations) for figures in totals)
    print(
        f"chaos seed={arguments.seed}: {len(totals)} suites in {time.monotonic() - began_s:.0f} s,"
        f" {sum(each.pods for each in totals)} pods, {sum(each.bindings for each in totals)} bindings judged,"
        f" {sum(each.faults for each in totals)} faults,"
        f" slowest recovery {max((each.recovered_s for each in totals), default=0):.1f} s, {violations} violations"
    )
    return 1 if violations else 0


def _run_on(server: str, folder: Path, arguments: argparse.Namespace) -> Iterator[tuple[str, Figures]]:
    """Run those of the chosen suites that are meant for *server*, and yield the name and the figures of each."""
    known = SUITES_BY_SERVER[server]
    logs = {name: folder / f"{server}-{name}" for name in arguments.suite or known if name in known}
    for path in logs.values():
        path.mkdir()
    if server == "production":
        for name, path in logs.items():
            yield name, run_production_suite(name, arguments.kubernetes, path, arguments.release)
    elif server in TABLES and logs:
        assets = build.ensure(arguments.kubernetes)
        yield from play_table(
            TABLES[server], logs, assets, arguments.release, arguments.beside, arguments.at_once
        ).items()
    elif logs:
        with cluster_named(server, folder, arguments.kubernetes, groups=True) as cluster:
            for name, path in logs.items():
                yield name, run_suite(name, cluster, path, arguments.seed)


def _tell(name: str, server: str, seed: int, figures: Figures) -> None:
    print(
        f"  {name} ({server}): {figures.pods} pods, {figures.bindings} bindings, {figures.faults} faults,"
        f" recovered within {figures.recovered_s:.1f} s, {len(figures.violations)} violations",
        flush=True,
    )
    for what, took_s in figures.took.items():
        print(f"    {what}: {took_s:.1f} s")
    for what, count in figures.counted.items():
        print(f"    {what}: {count}")
    for violation in figures.violations:
        print(f"    {violation}")
    if figures.violations:
        print(f"    repeat: {command(seed, server, name)}", flush=True)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m hack.suites.chaos", description="Nothing is lost, whatever happens."
    )
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--server", action="append", choices=SUITES_BY_SERVER, help="all unless given")
    parser.add_argument(
        "--suite",
        action="append",
        choices=sorted({name for names in SUITES_BY_SERVER.values() for name in names}),
        help="all unless given",
    )
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, help="minor version of the real API server")
    parser.add_argument(
        "--release", type=Path, default=CHECKOUT, help="a folder of `make released`, for `production` and the tables"
    )
    parser.add_argument(
        "--beside", type=Path, nargs="+", default=[], help="such folders, for more columns in the tables"
    )
    parser.add_argument("--at-once", type=int, default=1, metavar="N", help="play N scenes of a table at a time")
    parser.add_argument("--logs", type=Path, help="a new folder, in which the logs stay")
    return parser


if __name__ == "__main__":
    sys.exit(main())
