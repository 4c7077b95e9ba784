"""Runs `berth simulate` within the test's process."""

import io
import shlex
import tempfile
from contextlib import chdir, redirect_stdout

import msgspec
from testkit.worlds import SIX_NODES

from berth.cli.commands.simulate import simulate
from berth.testing.world_api import AnyObject, manifest_of
from berth.tools.simulate.results import RunResult, Simulation

ANEW = "now.yaml indexer.yaml --anew"


def printed(arguments: str, *objects: AnyObject, code: int = 0) -> str:
    """Runs in the folder of the six-node example. A file with the *objects* is the last argument."""
    with tempfile.NamedTemporaryFile(buffering=0) as file, chdir(SIX_NODES), redirect_stdout(io.StringIO()) as output:
        file.write(msgspec.json.encode(list(map(manifest_of, objects))))
        assert simulate(["--namespace=default", *shlex.split(arguments), *([file.name] if objects else [])]) == code
    return output.getvalue()


def simulated(arguments: str, *objects: AnyObject) -> Simulation:
    return msgspec.json.decode(printed(f"-o json {arguments}", *objects), type=Simulation)


def run_of(arguments: str, *objects: AnyObject) -> RunResult:
    (run,) = simulated(arguments, *objects).runs
    return run


def waits(run: RunResult) -> dict[str, int]:
    return {each.workload.removeprefix("default/"): len(each.pods) for each in run.waiting}


def free_cpu(run: RunResult) -> list[int]:
    return sorted(each.free["cpu"] for each in run.after.nodes if not each.cordoned)
