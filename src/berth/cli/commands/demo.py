"""`berth demo`: schedules a few Deployments in a sandbox cluster, and asks why one pod waits.

The scheduler runs as in production: as a separate process that gets only a kubeconfig.
"""

import asyncio
import shlex
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from importlib.resources import files
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import msgspec
import yaml
from rich.console import Console
from rich.markup import escape
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn
from rich.table import Table

from berth.cli.flags.parsers.demo import demo_parser
from berth.cli.terminal.command_name import typed
from berth.kube.credentials import CredentialKeeper, Kubeconfig
from berth.kube.errors import KubeError
from berth.kube.session import ApiSession
from berth.simulated.sandbox.kubeconfig import check_replaceable
from berth.simulated.sandbox.nodes.hollow import HollowNode, zoned_nodes
from berth.simulated.sandbox.sandbox import SandboxError, SandboxOptions, SandboxProcess, children_ignore_interrupts
from berth.tools.explain.formatting import counted

NODES: Final = 50
_GPU_NODES: Final = 5
_DEPLOYMENTS: Final = "/apis/apps/v1/namespaces/default/deployments"
_PODS: Final = "/api/v1/namespaces/default/pods"
_DEADLINE_S: Final = 60.0  # the demo takes a few seconds, also on a slow machine
_POLL_S: Final = 0.1  # often enough for a smooth progress bar
_SEARCH_S: Final = 3  # for remedies; the first one takes under a second
_STOP_S: Final = 10.0  # for the scheduler's orderly end, before it is killed
_INTERRUPTED: Final = 130  # the exit code that shells expect after Ctrl-C


def demo(arguments: Sequence[str]) -> int:
    """Run the demo; returns the exit code."""
    options = demo_parser().parse_args(arguments)
    try:
        for number in (signal.SIGTERM, signal.SIGINT):  # exit normally, so that cluster and scheduler end too
            signal.signal(number, signal.default_int_handler)
        with TemporaryDirectory(prefix="berth-demo-") as folder:
            kubeconfig = options.kubeconfig or Path(folder) / "kubeconfig"
            kubeconfig.parent.mkdir(parents=True, exist_ok=True)
            check_replaceable(kubeconfig)
            return _run(Console(highlight=False), kubeconfig, Path(folder) / "scheduler.log", keep=options.keep)
    except (SandboxError, KubeError, OSError) as fault:
        print(f"Error: {fault}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return _INTERRUPTED


def _run(console: Console, kubeconfig: Path, log: Path, *, keep: bool) -> int:
    console.print(
        f"[bold]1[/] a cluster: {NODES} simulated nodes in three zones, {_GPU_NODES} of them in a tainted GPU pool"
    )
    with SandboxProcess(SandboxOptions(nodes=demo_nodes(), kubeconfig=kubeconfig)):
        console.print("[bold]2[/] the scheduler: berth run --kubeconfig … --leader-elect=false")
        with _scheduler(kubeconfig, log) as scheduler:
            waiting = asyncio.run(_show(console, kubeconfig, scheduler))
            code = _ask_why(console, kubeconfig, waiting) if waiting else 1
            if (ended := scheduler.poll()) is not None:
                console.print(f"the scheduler ended with code {ended}:")
                console.print(escape(log.read_text(encoding="utf-8", errors="replace")), soft_wrap=True)
            elif keep:
                _keep_running(console, kubeconfig, log)
    if not keep:
        console.print("The demo has stopped its cluster. To keep the cluster and explore it with kubectl:")
        console.print(f"  {escape(typed('demo', '--keep'))}", soft_wrap=True)
    return code


def _keep_running(console: Console, kubeconfig: Path, log: Path) -> None:
    """Print commands to try, and wait for a signal."""
    lines = (
        "The cluster and the scheduler keep running; Ctrl-C ends them. In another terminal:",
        f"  export KUBECONFIG={shlex.quote(str(kubeconfig.absolute()))}",
        "  kubectl get pods -o wide",
        "  kubectl create deployment web --image=nginx --replicas=3",
        f"  tail {shlex.quote(str(log))}",
    )
    signals = {signal.SIGINT, signal.SIGTERM}
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)  # keeps an early signal for the wait below
    console.print(escape("\n".join(lines)), soft_wrap=True)
    signal.sigwait(signals)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signals)


@contextmanager
def _scheduler(kubeconfig: Path, log: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Run the scheduler as a child process until the context ends. Its output goes to *log*."""
    command = [sys.executable, "-m", "berth", "run", f"--kubeconfig={kubeconfig}"]
    command += ["--leader-elect=false", "--secure-port=0"]
    scheduler: subprocess.Popen[bytes] | None = None
    try:
        with children_ignore_interrupts(), log.open("wb") as output:
            scheduler = subprocess.Popen(command, stdout=output, stderr=output)  # noqa: S603 - ourselves
        yield scheduler
    finally:
        if scheduler is not None:
            scheduler.terminate()
            try:
                scheduler.wait(_STOP_S)
            except subprocess.TimeoutExpired:
                scheduler.kill()
                scheduler.wait()


def demo_nodes() -> tuple[HollowNode, ...]:
    """The nodes of the demo: most are alike, the last few are a pool of their own."""
    alike = zoned_nodes(NODES)
    taint = {"key": "pool", "value": "gpu", "effect": "NoSchedule"}
    pool = [
        HollowNode(
            name=node.name,
            zone=node.zone,
            resources={**node.resources, "example.com/gpu": "4"},
            labels={"pool": "gpu"},
            taints=(taint,),
        )
        for node in alike[-_GPU_NODES:]
    ]
    return (*alike[:-_GPU_NODES], *pool)


async def _show(console: Console, kubeconfig: Path, scheduler: subprocess.Popen[bytes]) -> str:
    """Schedule the workloads. Returns the name of the one pod that waits, or nothing if the result is another."""
    keeper = await CredentialKeeper.open(Kubeconfig(str(kubeconfig)))
    async with ApiSession(keeper) as session:
        workloads = yaml.safe_load(
            files("berth.cli.commands").joinpath("demo_workloads.yaml").read_text(encoding="utf-8")
        )
        console.print("[bold]3[/] workloads")
        for workload in workloads:
            await _apply(session, workload)
            console.print(f"  {counted(workload['replicas'], 'pod')}, {workload['title']}")
        total = sum(workload["replicas"] for workload in workloads)
        pods = await _wait_decided(session, scheduler, total, console)
        console.print("[bold]4[/] where the pods were scheduled")
        console.print(_table(workloads, pods, await _zones(session)))
        waiting = [pod for pod in pods if not pod["spec"].get("nodeName")]
        for pod in waiting:
            console.print(f"  [bold]{pod['metadata']['name']}[/] waits: {escape(_why(pod))}", soft_wrap=True)
    decided = len(pods) == total and all(pod["spec"].get("nodeName") or _why(pod) for pod in pods)
    return str(waiting[0]["metadata"]["name"]) if decided and len(waiting) == 1 else ""


def _ask_why(console: Console, kubeconfig: Path, pod: str) -> int:
    console.print(f"[bold]5[/] kubectl why {pod}")
    command = [sys.executable, "-m", "berth", "explain", pod, f"--kubeconfig={kubeconfig}", f"--time={_SEARCH_S}"]
    code = subprocess.run(command, check=False).returncode  # noqa: S603 - ourselves
    console.print()
    return code


async def _apply(session: ApiSession, workload: dict[str, Any]) -> None:
    pod = workload["pod"]
    labels = pod["metadata"]["labels"]
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": labels["app"]},
        "spec": {"replicas": workload["replicas"], "selector": {"matchLabels": labels}, "template": pod},
    }
    await session.request("POST", _DEPLOYMENTS, msgspec.json.encode(deployment))


async def _wait_decided(
    session: ApiSession, scheduler: subprocess.Popen[bytes], total: int, console: Console
) -> list[dict[str, Any]]:
    """The pods, once each has a node or a reason for having none."""
    columns = (TextColumn("  decided"), BarColumn(), MofNCompleteColumn())
    end_s = time.monotonic() + _DEADLINE_S
    with Progress(*columns, console=console) as progress:
        task = progress.add_task("", total=total)
        while True:
            pods: list[dict[str, Any]] = msgspec.json.decode(await session.request("GET", _PODS))["items"]
            decided = sum(1 for pod in pods if pod["spec"].get("nodeName") or _why(pod))
            progress.update(task, completed=decided)
            if decided == total or scheduler.poll() is not None or time.monotonic() > end_s:
                return pods
            await asyncio.sleep(_POLL_S)


async def _zones(session: ApiSession) -> dict[str, str]:
    nodes = msgspec.json.decode(await session.request("GET", "/api/v1/nodes"))["items"]
    return {node["metadata"]["name"]: node["metadata"]["labels"]["topology.kubernetes.io/zone"] for node in nodes}


def _why(pod: dict[str, Any]) -> str:
    """The scheduler's message about a pod that it could not place."""
    conditions = pod.get("status", {}).get("conditions", [])
    return next(
        (c.get("message", "") for c in conditions if c["type"] == "PodScheduled" and c["status"] == "False"), ""
    )


def _table(workloads: list[dict[str, Any]], pods: list[dict[str, Any]], zones: dict[str, str]) -> Table:
    table = Table("workload", "pods", "placed", *sorted(set(zones.values())), "nodes used")
    for workload in workloads:
        app = workload["pod"]["metadata"]["labels"]["app"]
        placed = [
            pod["spec"]["nodeName"]
            for pod in pods
            if pod["metadata"]["labels"]["app"] == app and pod["spec"].get("nodeName")
        ]
        by_zone = Counter(zones[node] for node in placed)
        table.add_row(
            workload["title"],
            str(workload["replicas"]),
            str(len(placed)),
            *(str(by_zone[zone]) for zone in sorted(set(zones.values()))),
            str(len(set(placed))),
        )
    return table
