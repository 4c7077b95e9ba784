"""`make requeue`: runs all scenarios. Exits with 1 if a pod is not requeued, or is requeued in vain."""

import argparse
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from e2e.controlplane import build
from hack.suites.api_servers import cluster_named
from hack.suites.requeue.runner import ScenarioRunner
from hack.suites.requeue.steps import Scenario
from hack.suites.requeue.table import TABLE
from testkit.servers.client import ApiError


def main(words: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m hack.suites.requeue", description="What wakes a pod, and what must not."
    )
    parser.add_argument("--server", action="append", choices=("embedded", "real"), help="both unless given")
    parser.add_argument("--only", default="", help="scenarios with this in their names")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, help="minor version of the real API server")
    arguments = parser.parse_args(words)
    began_s = time.monotonic()
    failed = 0
    done = 0
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="berth-requeue-")))
        for server in arguments.server or ("embedded", "real"):
            logs = folder / server
            logs.mkdir()
            stand = ScenarioRunner(stack.enter_context(cluster_named(server, logs, arguments.kubernetes)), logs)
            stack.callback(stand.close)
            for name, scenario in TABLE.items():
                if arguments.only not in name:
                    continue
                done += 1
                failed += _failed(stand, server, name, scenario)
    took_s = time.monotonic() - began_s
    print(f"requeue: {done} scenarios in {took_s:.0f} s, {done - failed} as they should be, {failed} violations")
    return 1 if failed else 0


def _failed(stand: ScenarioRunner, server: str, name: str, scenario: Scenario) -> bool:
    try:
        stand.run(scenario)
    except (AssertionError, ApiError) as violation:
        print(f"  {name} ({server}): {violation}")
        print(f"    repeat: make requeue ARGS='--server {server} --only \"{name}\"'", flush=True)
        return True
    return False


if __name__ == "__main__":
    sys.exit(main())
