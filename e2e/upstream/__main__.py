r"""``make e2e-upstream``: runs Kubernetes' own end-to-end suite with Berth and with kube-scheduler.

    python -m e2e.upstream --k8s 1.38 --scheduler both --focus '\[sig-scheduling\]'

It builds missing binaries, and runs the selected specs with each scheduler in a separate cluster. It prints a table,
and writes ``results.json``, ``junit.xml`` and all logs to a folder.

The exit code is 0 if Berth passes every spec that kube-scheduler passes, and is not much slower. With one scheduler,
every spec has to pass. Failures give 1, and bad input gives 2.
"""

import argparse
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from e2e.controlplane import build as controlplane
from e2e.gobuild import AssetsError
from e2e.upstream import build, report
from e2e.upstream.cluster import SCHEDULERS
from e2e.upstream.report import Run
from e2e.upstream.selections import FOCUS, QUICK, SKIP, WIDE, Selection, group_specs
from e2e.upstream.suite import SuiteError, run_suite
from testkit.live.pod_groups import BuiltInGroups
from testkit.servers.controlplane import ControlPlaneError

BOTH = "both"


def parse(words: Sequence[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="e2e.upstream", description="The reference's own end-to-end suite.")
    parser.add_argument(
        "--k8s", default=controlplane.DEFAULT_MINOR, choices=controlplane.minors(), help="of Kubernetes"
    )
    parser.add_argument("--scheduler", default=BOTH, choices=(*SCHEDULERS, BOTH), help="%(default)s if absent")
    parser.add_argument("--focus", default=FOCUS, help="specs whose names match; %(default)s if absent")
    parser.add_argument("--skip", default=SKIP, help="but not those; %(default)s if absent")
    several = parser.add_mutually_exclusive_group()
    several.add_argument("--quick", action="store_true", help="the conformance specs of less than a minute, no others")
    several.add_argument("--wide", action="store_true", help="specs of workloads, devices and volumes instead")
    several.add_argument("--groups", action="store_true", help="the specs of pod groups, no others")
    parser.add_argument("--folder", type=Path, default=Path("build/e2e-upstream"), help="for results and logs")
    parser.add_argument("--together", action="store_true", help="both schedulers at the same time: sooner, less exact")
    parser.add_argument("--build-only", action="store_true", help="build what is missing and stop")
    options = parser.parse_args(words)
    if options.groups and not BuiltInGroups.exist_in(options.k8s):
        parser.error(f"--groups: Kubernetes {options.k8s} has no built-in PodGroups")
    return options


def main(words: Sequence[str] | None = None) -> int:
    options = parse(words)
    try:
        assets = controlplane.ensure(options.k8s)
        program = build.ensure(options.k8s)
        if options.build_only:
            print(program)
            return 0
        runs = _run_all(options, program, assets)
    except AssetsError as error:
        print(f"e2e-upstream: {error}", file=sys.stderr)
        return error.exit_code
    except (ControlPlaneError, SuiteError, TimeoutError, report.ReportError) as error:
        print(f"e2e-upstream: {error}", file=sys.stderr)
        return 1
    return _tell(options, runs)


def _run_all(options: argparse.Namespace, program: Path, assets: Path) -> list[Run]:
    """kube-scheduler runs first, to show that the cluster works. Berth is first in the result."""
    names = SCHEDULERS if options.scheduler == BOTH else (options.scheduler,)
    folder = options.folder.resolve() / options.k8s

    def run(name: str) -> Run:
        parts = []
        for selection in selections_of(options):
            logs = folder / (f"{name}-groups" if selection.groups else name)
            print(f"e2e-upstream: running with {name}; its log is {logs / 'e2e.log'}", file=sys.stderr, flush=True)
            parts.append(run_suite(program, assets, name, selection, logs))
        return report.joined(parts)

    with ThreadPoolExecutor(max_workers=len(names) if options.together else 1) as pool:
        done = dict(zip(reversed(names), pool.map(run, reversed(names)), strict=True))
    return [done[name] for name in names]


def selections_of(options: argparse.Namespace) -> list[Selection]:
    if options.quick or options.wide:
        return [QUICK if options.quick else WIDE]
    chosen = Selection(focus=options.focus, skip=options.skip)
    groups = [group_specs(options.k8s)] if BuiltInGroups.exist_in(options.k8s) else []
    if options.groups:
        return groups
    return [chosen, *groups] if chosen == Selection() else [chosen]


def _tell(options: argparse.Namespace, runs: Sequence[Run]) -> int:
    folder = options.folder.resolve() / options.k8s
    kubernetes = build.suite(options.k8s).kubernetes
    report.write_json(folder / "results.json", kubernetes, runs)
    report.write_junit(folder / "junit.xml", runs)
    focus = " and ".join(selection.focus for selection in selections_of(options))
    print(f"Kubernetes {kubernetes}, specs {focus}\n{report.table(runs)}")
    missing = report.shortfalls(runs)
    for line in missing:
        print(f"SHORT: {line}")
    print(f"e2e-upstream: {'falls short' if missing else 'all well'}; results.json and junit.xml are in {folder}")
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
