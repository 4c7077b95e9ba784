"""The CPU instructions per plain pod, beside those of the last release. Needs valgrind, and takes a few minutes.

    python -m hack.bench instructions v0.8.0 v0.9.0 --scene lone

CPU time varies by a tenth between runs, which hides what a commit adds. Callgrind's count varies by up to one percent.
The count covers the whole process, from the watch event to the binding, its confirmation and its event. All commits run
with this environment's Python and packages, against a fake API server. Callgrind slows the process down so much that
each turn of the event loop schedules only one pod, so a real burst costs fewer instructions.
"""

import argparse
import asyncio
import dataclasses
import re
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from e2e.image import ROOT
from e2e.released import LAST, extract, find
from hack.bench import workload as workloads
from hack.bench.drain import MeasurementError, running
from hack.bench.instant_api import InstantApi, Json
from hack.bench.instant_server import serving
from hack.bench.realistic import realistic
from hack.bench.workload import Workload

TIMEOUT_S = 600.0  # of one count, which takes about a minute
# Berth is idle before each response and each new pod arrives. Otherwise, races would vary the turns of its event loop.
PAUSE_S = 0.03
BERTH = "import sys; from berth.cli.main import main; sys.exit(main())"


class CountedScene(NamedTuple):
    """A workload whose last *counted* pods are counted. The earlier ones fill the caches, as in a running scheduler."""

    workload: Workload
    counted: int
    pods_at_once: int
    profiles: Sequence[Json] = ()
    flags: Sequence[str] = ()


def scenes() -> dict[str, CountedScene]:
    lone = dataclasses.replace(workloads.load("basic"), nodes=20, pods=250)
    return {
        "mixed": CountedScene(realistic(nodes=1000, initial_pods=4000, pods=1000), counted=500, pods_at_once=500),
        "lone": CountedScene(lone, counted=150, pods_at_once=1),
    }


async def instructions_per_pod(scene: CountedScene, tree: Path, folder: Path) -> int:
    """Run the source of *tree* under callgrind, and count only while the scene's last pods are scheduled.

    Raises:
        MeasurementError: Berth ended, or was not done in time.
    """
    api = InstantApi(scene.workload, held_back=scene.counted)
    output = folder / "callgrind.out"
    environment = ("env", f"PYTHONPATH={tree / 'src'}", "PYTHONHASHSEED=0", "OPENBLAS_NUM_THREADS=1")
    callgrind = ("valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={output}")
    async with serving(api, folder, PAUSE_S, scene.profiles) as (target, flags):
        command = (*environment, *callgrind, sys.executable, "-c", BERTH, *flags, *scene.flags)
        async with running(command, target, folder / "berth.log") as process:
            counting = asyncio.ensure_future(_count(api, scene, process.pid))
            ended = asyncio.ensure_future(process.wait())
            await asyncio.wait({counting, ended}, timeout=TIMEOUT_S, return_when=asyncio.FIRST_COMPLETED)
            if counting.cancel():
                raise MeasurementError(f"only {api.bound} bindings and {api.events} events of {scene.workload.pods}")
            counting.result()
    return _total_in(Path(f"{output}.1")) // scene.counted


def _total_in(dump: Path) -> int:
    text = dump.read_text(encoding="utf-8", errors="replace")
    return int(re.findall(r"^(?:summary|totals): (\d+)", text, re.MULTILINE)[-1])


async def _count(api: InstantApi, scene: CountedScene, pid: int) -> None:
    await api.all_scheduled()
    await asyncio.sleep(PAUSE_S)
    await _control(pid, "--instr=on")
    for _ in range(scene.counted // scene.pods_at_once):
        api.create_pods(scene.pods_at_once)
        await api.all_scheduled()
        await asyncio.sleep(PAUSE_S)
    await _control(pid, "--dump")


async def _control(pid: int, option: str) -> None:
    pipes = {"stdout": asyncio.subprocess.PIPE, "stderr": asyncio.subprocess.STDOUT}
    process = await asyncio.create_subprocess_exec("callgrind_control", option, str(pid), **pipes)
    answer, _ = await process.communicate()
    if b"OK" not in answer:
        raise MeasurementError(f"callgrind_control {option}: {answer.decode(errors='replace')}")


def _count_commit(scene: CountedScene, commit: str | None) -> int:
    """Count the instructions of a commit, or those of the working tree if *commit* is None."""
    with TemporaryDirectory() as name:
        folder = Path(name)
        if commit:
            extract(commit, folder)
        return asyncio.run(instructions_per_pod(scene, folder if commit else ROOT, folder))


def main(words: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m hack.bench instructions",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    known = scenes()
    parser.add_argument("commits", nargs="*", default=[LAST], help="commits or tags; the last release if absent")
    parser.add_argument("--scene", action="append", choices=known, help="may be repeated; all if absent")
    options = parser.parse_args(words)
    if not (shutil.which("valgrind") and shutil.which("callgrind_control")):
        parser.error("valgrind and callgrind_control must be on PATH; install the package valgrind")
    if unknown := [each for each in options.commits if not find(each)]:
        parser.error(f"git finds no commit {unknown[0]!r}")
    for name in options.scene or known:
        try:
            own = _count_commit(known[name], None)
            print(f"{name}: the working tree needs {own:,} instructions per pod", flush=True)
            for commit in options.commits:
                other = _count_commit(known[name], commit)
                change = own / other - 1
                print(f"{name}: {commit} needs {other:,}; the working tree differs by {change:+.1%}", flush=True)
        except MeasurementError as error:
            print(f"bench: the scene {name} failed: {error}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
