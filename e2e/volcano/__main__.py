"""Runs Volcano's own end-to-end suites against Berth, or against Volcano's scheduler as the control.

The exit code is 1 after an unexpected failure or a traceback in Berth's logs, and 2 for invalid arguments.
"""

import argparse
import re
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

import msgspec
from e2e import helm
from e2e.controlplane import build as controlplane
from e2e.gobuild import AssetsError
from e2e.volcano import build, report
from e2e.volcano.cluster import BERTH, VOLCANO
from e2e.volcano.expectations import expectation
from e2e.volcano.runner import Runner
from e2e.volcano.specs import FAILED, SKIPPED, Result, Spec
from e2e.volcano.suite import list_specs

CLUSTERS = 5  # two cores can serve this many, and each needs about 1 GiB of memory
TIMEOUT_S = 120  # passing specs take up to a minute, and failing specs would wait for five or ten


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="e2e.volcano", description=__doc__)
    add = parser.add_argument
    add("--k8s", default=controlplane.DEFAULT_MINOR, choices=controlplane.minors(), help="the Kubernetes version")
    add("--scheduler", default=BERTH, choices=(BERTH, VOLCANO), help="default: %(default)s")
    add("--suite", action="append", choices=list(build.SUITES), help="can be repeated; default: all suites")
    add("--focus", type=re.compile, default="", help="a regular expression for the names that --list prints")
    add("--list", action="store_true", help="print the selected specs with their expected states, and run nothing")
    add("--clusters", type=int, default=CLUSTERS, help="the number of concurrent clusters; default: %(default)s")
    add("--timeout-seconds", type=int, default=TIMEOUT_S, help="the timeout of each spec; default: %(default)s")
    add("--folder", type=Path, default=Path("build/e2e-volcano"), help="the folder for results and logs")
    options = parser.parse_args()
    if min(options.clusters, options.timeout_seconds) < 1:
        parser.error("--clusters and --timeout-seconds must be positive")
    return options


def run(options: argparse.Namespace) -> int:
    control = options.scheduler == VOLCANO
    programs = {suite: build.SUITES[suite].ensure() for suite in options.suite or build.SUITES}
    specs = [spec for each in programs.items() for spec in list_specs(*each) if options.focus.search(spec.name)]
    if options.list:
        for spec in specs:
            state, reason, _ = expectation(spec, control=control)
            print(f"{state:<8}{spec.name}" + (f"\n        {reason}" if reason else ""))
        return 0
    runnable = [spec for spec in specs if expectation(spec).state != SKIPPED]
    if not runnable:
        print("e2e-volcano: the selection contains no spec that can run; see --list", file=sys.stderr)
        return 2
    helm.find()
    for program in (build.MANAGER, build.WEBHOOK, *([build.SCHEDULER] if control else [])):
        program.ensure()
    folder = options.folder.resolve() / options.scheduler
    folder.mkdir(parents=True, exist_ok=True)
    for old_logs in folder.glob("cluster-*"):
        shutil.rmtree(old_logs)
    runner = Runner(
        assets=controlplane.ensure(options.k8s),
        programs=programs,
        scheduler=options.scheduler,
        folder=folder,
        timeout_s=options.timeout_seconds,
        results=[Result(spec, SKIPPED, message=expectation(spec).reason) for spec in specs if spec not in runnable],
    )
    print(f"e2e-volcano: running {len(runnable)} specs; the results and logs are in {folder}", flush=True)
    runner.run(runnable, options.clusters)
    return summarize(specs, runner)


def summarize(specs: Sequence[Spec], runner: Runner) -> int:
    control = runner.scheduler == VOLCANO
    results = sorted(runner.results, key=lambda result: result.spec)
    (runner.folder / "results.json").write_bytes(msgspec.json.format(msgspec.json.encode(results)))
    print(f"\nThe suites of {build.MANAGER.title}, with the scheduler {runner.scheduler}:\n{report.table(results)}")
    for result in results:
        state, reason, _ = expectation(result.spec, control=control)
        if state == FAILED:
            print(f"expected to fail, and {result.state}: {result.spec.name}\n    {reason}")
    problems = report.unexpected_results(specs, results, control=control)
    problems += report.tracebacks(runner.folder) + runner.errors
    for problem in problems:
        print(f"UNEXPECTED {problem}")
    print(f"e2e-volcano: {'failed' if problems else 'passed'}")
    return 1 if problems else 0


def main() -> int:
    try:
        return run(parse())
    except AssetsError as error:
        print(f"e2e-volcano: {error}", file=sys.stderr)
        return error.exit_code


if __name__ == "__main__":
    sys.exit(main())
