"""The command `berth sandbox`, which runs the embedded API server with hollow nodes until Ctrl-C."""

import argparse
import asyncio
import contextlib
import shlex
import signal
import sys
from collections.abc import Sequence

from berth.cli.flags.parsers.sandbox import sandbox_parser
from berth.cli.terminal.command_name import typed
from berth.core.config.versions import ROWS
from berth.simulated.sandbox.api_server import ServerOptions
from berth.simulated.sandbox.kubeconfig import check_replaceable
from berth.simulated.sandbox.nodes.hollow import zoned_nodes
from berth.simulated.sandbox.sandbox import Endpoint, SandboxOptions, serve


def sandbox(arguments: Sequence[str]) -> int:
    """Serve until Ctrl-C; returns the exit code."""
    options = sandbox_parser().parse_args(arguments)
    try:
        options.kubeconfig.parent.mkdir(parents=True, exist_ok=True)
        check_replaceable(options.kubeconfig)
        asyncio.run(_serve(options))
    except OSError as fault:
        print(f"Error: {fault}", file=sys.stderr)
        return 1
    return 0


def _gates_for_groups(minor: str) -> str:
    (row,) = (each for each in ROWS if each.minor == minor)
    known = (gate for gate in ("GenericWorkload", "GangScheduling") if gate in row.gates)
    return "--feature-gates=" + ",".join(f"{gate}=true" for gate in known)


async def _serve(options: argparse.Namespace) -> None:
    sandbox_options = SandboxOptions(
        server=ServerOptions(port=options.port, minor=options.kubernetes, pod_groups=options.pod_groups),
        nodes=tuple(zoned_nodes(options.nodes)) if options.nodes else (),
        kubeconfig=options.kubeconfig,
        tls=options.tls,
    )

    def ready(endpoint: Endpoint) -> None:
        print(f"API server at {endpoint.url} with {options.nodes} hollow nodes; Ctrl-C ends it", flush=True)
        gates = [_gates_for_groups(options.kubernetes)] if options.pod_groups else []
        file = str(options.kubeconfig)
        print(f"  {shlex.join(['kubectl', '--kubeconfig', file, 'get', 'nodes'])}", flush=True)
        print(f"  {typed('run', '--kubeconfig', file, '--leader-elect=false', '--secure-port=0', *gates)}", flush=True)

    task = asyncio.ensure_future(serve(sandbox_options, ready))
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    with contextlib.suppress(asyncio.CancelledError):
        await task
