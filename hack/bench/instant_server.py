"""Serves an `InstantApi` on loopback, and writes the files with which a scheduler connects to it."""

import asyncio
import json
import ssl
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import trustme
from hack.bench.drain import Target
from hack.bench.instant_api import InstantApi, Json
from hack.bench.instant_http import Connection

ANY_TOKEN = "unchecked"  # noqa: S105 - the server accepts all


class _DelayedConnection(Connection):
    """Handles each request only after a fixed latency."""

    def __init__(self, api: InstantApi, latency_s: float) -> None:
        super().__init__(api)
        self._latency_s = latency_s

    def data_received(self, data: bytes) -> None:
        asyncio.get_running_loop().call_later(self._latency_s, super().data_received, data)


@asynccontextmanager
async def serving(
    api: InstantApi, folder: Path, latency_s: float = 0, profiles: Sequence[Json] = ()
) -> AsyncIterator[tuple[Target, tuple[str, ...]]]:
    """Serve until the block ends. Yields the server's address, and the scheduler's flags for files in *folder*."""
    connection = partial(_DelayedConnection, api, latency_s) if latency_s else partial(Connection, api)
    async with await asyncio.get_running_loop().create_server(connection, "127.0.0.1", 0, ssl=_tls(folder)) as server:
        url = f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        target = Target(server=url, token=ANY_TOKEN, ca_file=folder / "ca.pem", process_group=0, timeout_s=0)
        yield target, ("--config", str(_configuration(folder, target, profiles)), "--secure-port", "0")


def _tls(folder: Path) -> ssl.SSLContext:
    """Make the server's certificate, and write its authority to ``ca.pem``."""
    authority = trustme.CA()
    authority.cert_pem.write_to_path(folder / "ca.pem")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.set_alpn_protocols(["h2", "http/1.1"])
    authority.issue_cert("127.0.0.1").configure_cert(context)
    return context


def _configuration(folder: Path, target: Target, profiles: Sequence[Json]) -> Path:
    kubeconfig = {
        "clusters": [{"name": "it", "cluster": {"server": target.server, "certificate-authority": "ca.pem"}}],
        "users": [{"name": "it", "user": {"token": target.token}}],
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "current-context": "it",
    }
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"kubeconfig": str(folder / "kubeconfig"), "qps": 50_000, "burst": 50_000},
        "leaderElection": {"leaderElect": False},
        "profiles": profiles,
    }
    (folder / "kubeconfig").write_text(json.dumps(kubeconfig), encoding="utf-8")
    (folder / "scheduler.yaml").write_text(json.dumps(config), encoding="utf-8")
    return folder / "scheduler.yaml"
