"""CPU time of the whole command `berth size`, for Deployments of many sizes and one DaemonSet.

    python -m hack.bench size --pods 400 [flags of berth size]

A quarter of the Deployments spread over the zones, and a quarter keep their pods on different nodes.
"""

import argparse
import json
import os
import random
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from itertools import count
from pathlib import Path

from hack.bench.remedies import Json, a_workload, apart, spread
from testkit.servers.usage import usage_of


def workloads(pods: int, seed: int = 1) -> Iterator[Json]:
    chance = random.Random(seed)
    numbers = count(1)
    while pods > 0:
        number = next(numbers)
        name = f"a{number}"
        replicas = min(chance.choice((2, 3, 3, 5, 8, 12, 20)), pods)
        cpu = chance.choice(("100m", "250m", "500m", "1", "2"))
        memory = chance.choice(("256Mi", "1Gi", "2Gi"))
        rules = apart(name) if number % 4 == 1 else {}
        if number % 4 == 0:
            rules = spread(name, chance.choice(("DoNotSchedule", "ScheduleAnyway")))
        yield a_workload(name, replicas, cpu, memory, **rules)
        pods -= replicas
    yield a_workload("d", 0, "200m", "0", "DaemonSet")


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m hack.bench size", description="The cost of berth size.", allow_abbrev=False
    )
    parser.add_argument("--pods", type=int, default=400, help="%(default)s if absent")
    options, flags = parser.parse_known_args()
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "workloads.json")
        path.write_text(json.dumps(list(workloads(options.pods))))
        command = [sys.executable, "-m", "berth", "size", str(path), "--node=cpu=8,memory=32Gi", *flags]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
            assert child.stdout
            first_line = child.stdout.readline()
            first_s = usage_of(child.pid).cpu_s
            print(first_line + child.stdout.read(), end="")
            _, status, usage = os.wait4(child.pid, 0)
    cpu_s = usage.ru_utime + usage.ru_stime
    print(f"\n{cpu_s:.1f} s CPU, {first_s:.1f} s until the first number, {usage.ru_maxrss // 1024} MiB")
    return os.waitstatus_to_exitcode(status)


if __name__ == "__main__":
    sys.exit(main())
