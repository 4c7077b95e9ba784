"""A running HTTPS server with a certificate of `AUTHORITY`, on loopback, whose API server is a double."""

import socket
import ssl
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
import trustme
from testkit.fakes.reviews import CONFIG_MAP, FakeApi, pace

from berth.core.config.options import RunOptions
from berth.process.metrics.exposition import Exposer
from berth.process.metrics.health_metrics import HealthMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.pod_resources import PodResources
from berth.process.runtime.logs import LogControl
from berth.process.runtime.serving.authentication import Authenticator
from berth.process.runtime.serving.authorization import Authorizer
from berth.process.runtime.serving.client_cas import ConfigMap, TrustKeeper
from berth.process.runtime.serving.health import scheduler_endpoints
from berth.process.runtime.serving.pages import PageSources, ProcessStatus, scheduler_pages
from berth.process.runtime.serving.server import SecureServer
from berth.process.runtime.serving.serving_certificates import TlsKeeper

AUTHORITY = trustme.CA()
ISSUED = AUTHORITY.issue_cert("localhost")


@dataclass
class RunningServer:
    """A running server, with a client for it."""

    url: str
    api: FakeApi
    registry: MetricRegistry
    log: LogControl
    synced: list[bool] = field(default_factory=lambda: [True])

    @property
    def port(self) -> int:
        return int(self.url.rpartition(":")[2])

    async def ask(
        self,
        path: str,
        method: str = "GET",
        *,
        bearer: str = "",
        certificate: trustme.LeafCert | None = None,
        data: str | None = None,
        version: ssl.TLSVersion | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> tuple[int, str, dict[str, str]]:
        context = ssl.create_default_context()
        AUTHORITY.configure_trust(context)
        if certificate is not None:
            certificate.configure_cert(context)
        if version is not None:
            context.minimum_version = context.maximum_version = version
        sent = dict(headers or {})
        if bearer:
            sent["Authorization"] = f"Bearer {bearer}"
        async with (
            aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=context)) as session,
            session.request(method, self.url + path, headers=sent, data=data) as answer,
        ):
            return answer.status, await answer.text(), dict(answer.headers)


def pages_of(registry: MetricRegistry, control: LogControl, synced: list[bool], **changes: Any) -> PageSources:
    slis = MetricRegistry()
    health = scheduler_endpoints(
        synced=lambda: synced[0], stopping=lambda: False, election=lambda: None, metrics=HealthMetrics(slis)
    )
    status = ProcessStatus(
        binary_version="1.37", emulation_version="1.36", started_s=1000.5, now_s=lambda: 1000.5 + 3725
    )
    return PageSources(
        **{
            "health": health,
            "metrics": Exposer(registry),
            "slis": Exposer(slis),
            "resources": PodResources(list, lambda: True),
            "config": lambda: {"kind": "KubeSchedulerConfiguration"},
            "status": status,
            "flags": {"v": "2", "config": "/etc/c.yaml"},
            "log": control,
            **changes,
        }
    )


@asynccontextmanager
async def running(
    tmp_path: Path, options: RunOptions | None = None, api: FakeApi | None = None, **changes: Any
) -> AsyncIterator[RunningServer]:
    """A server with a certificate of `AUTHORITY`; *api* answers its reviews."""
    ISSUED.private_key_pem.write_to_path(tmp_path / "tls.key")
    ISSUED.cert_chain_pems[0].write_to_path(tmp_path / "tls.crt")
    options = options or RunOptions(
        tls_cert_file=str(tmp_path / "tls.crt"), tls_private_key_file=str(tmp_path / "tls.key")
    )
    api = api or FakeApi()
    trust = TrustKeeper(options, api)
    trust.open()
    if CONFIG_MAP in api.answers:
        trust.updated(msgspec.convert(api.answers[CONFIG_MAP](None), ConfigMap))
    tls = TlsKeeper(options, trust)
    tls.open()
    registry = MetricRegistry()
    log = LogControl(0)
    synced = [True]
    authenticator = Authenticator(api, pace(), trust, token_ttl_s=10.0)
    authorizer = Authorizer(
        api, pace(), always_allow=options.authorization_always_allow_paths, allowed_ttl_s=10.0, denied_ttl_s=10.0
    )
    listener = socket.create_server(("127.0.0.1", 0))
    pages = scheduler_pages(pages_of(registry, log, synced, **changes))
    server = SecureServer(listener, tls, authenticator, authorizer, pages)
    await server.start()
    try:
        yield RunningServer(f"https://localhost:{server.address[1]}", api, registry, log, synced)
    finally:
        await server.close()


def monitored_api() -> FakeApi:
    api = FakeApi()
    api.knows_tokens(prometheus={"username": "prometheus"}, stranger={"username": "stranger"})
    api.allows("prometheus", reason="said the test")
    return api
