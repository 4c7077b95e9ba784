"""Runs a whole sandbox: API server, controllers, hollow nodes and a kubeconfig.

`serve` runs it on the current loop. `SandboxProcess` runs it in a child process, so that it does not compete with the
scheduler for one core.
"""

import asyncio
import multiprocessing
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Final, Self

import msgspec

from berth.simulated.sandbox.api_server import EmbeddedApiServer, ServerOptions
from berth.simulated.sandbox.certificates import make_identity
from berth.simulated.sandbox.clock_and_random import utc_now
from berth.simulated.sandbox.controller_manager import ControllerManager
from berth.simulated.sandbox.kubeconfig import write_kubeconfig
from berth.simulated.sandbox.nodes.direct_store_access import DirectAccess
from berth.simulated.sandbox.nodes.hollow import HollowKubelet, HollowNode, Pace

# Pods of Jobs succeed after 2 s. Nodes renew their leases every 10 s, like real kubelets.
PACE: Final = Pace(job_s=2.0, heartbeat_s=10.0)
# The default StorageClass. As in most clusters, it provisions volumes in the zone of the pod's node.
_STORAGE_CLASS: Final = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "standard", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": "berth.dev/hollow",
    "volumeBindingMode": "WaitForFirstConsumer",
}
_ANY_FIELDS: Final = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
# Users of the installed package have no chart at hand, and can try quotas and HyperNodes all the same.
_ELASTIC_QUOTAS: Final = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "elasticquotas.scheduling.x-k8s.io"},
    "spec": {
        "group": "scheduling.x-k8s.io",
        "scope": "Namespaced",
        "names": {"kind": "ElasticQuota", "plural": "elasticquotas", "shortNames": ["eq", "eqs"]},
        "versions": [
            {
                "name": "v1alpha1",
                "served": True,
                "storage": True,
                "subresources": {"status": {}},
                "schema": _ANY_FIELDS,
                "additionalPrinterColumns": [
                    {"name": "Used", "type": "string", "jsonPath": ".status.used"},
                    {"name": "Max", "type": "string", "jsonPath": ".spec.max"},
                    {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"},
                ],
            }
        ],
    },
}
_HYPER_NODES: Final = {
    **_ELASTIC_QUOTAS,
    "metadata": {"name": "hypernodes.topology.volcano.sh"},
    "spec": {
        "group": "topology.volcano.sh",
        "scope": "Cluster",
        "names": {"kind": "HyperNode", "plural": "hypernodes", "shortNames": ["hn"]},
        "versions": [{"name": "v1alpha1", "served": True, "storage": True, "schema": _ANY_FIELDS}],
    },
}
_START_S: Final = 30.0  # generous, because the child may start on a busy machine
_STOP_S: Final = 10.0  # generous too: it only serves to end a child that hangs


class SandboxError(RuntimeError):
    """The sandbox did not start; the message says why."""


class SandboxOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of a sandbox.

    Attributes:
        server: how to serve the API.
        nodes: the hollow nodes to begin with.
        pace: how long things take on them.
        kubeconfig: where to write one; None writes none.
        tls: True to serve HTTPS with a generated certificate.
    """

    server: ServerOptions = msgspec.field(default_factory=ServerOptions)
    nodes: tuple[HollowNode, ...] = ()
    pace: Pace = PACE
    kubeconfig: Path | None = None
    tls: bool = False


class Endpoint(msgspec.Struct, frozen=True):
    """The address and credentials of a sandbox."""

    url: str
    token: str | None
    ca_pem: bytes | None


async def serve(options: SandboxOptions, on_ready: Callable[[Endpoint], None]) -> None:
    """Run a sandbox until cancelled.

    Args:
        options: the settings.
        on_ready: called once, when the API is served, the nodes are there and the kubeconfig is written.

    Raises:
        OSError: the address cannot be used, or the kubeconfig not be written.
    """
    identity = make_identity(utc_now(), [options.server.host]) if options.tls else None
    server = EmbeddedApiServer(options.server, tls=identity.ssl_context() if identity else None)
    await server.start()
    try:
        access = DirectAccess(server.registry)
        await access.request("POST", "/apis/storage.k8s.io/v1/storageclasses", _STORAGE_CLASS)
        for definition in (_ELASTIC_QUOTAS, _HYPER_NODES):
            await access.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
        kubelet = HollowKubelet(access, pace=options.pace, kubelet_version=f"v{options.server.minor}.0")
        manager = ControllerManager(server.registry)
        await kubelet.register(options.nodes)
        endpoint = Endpoint(server.url, options.server.token, identity.ca_pem if identity else None)
        if options.kubeconfig is not None:
            write_kubeconfig(options.kubeconfig, endpoint.url, token=endpoint.token, ca_pem=endpoint.ca_pem)
        on_ready(endpoint)
        await asyncio.gather(kubelet.run(), manager.run())
    finally:
        await server.stop()


class SandboxProcess:
    """A context manager that runs a sandbox in a child process.

    Args:
        options: the settings.

    Attributes:
        endpoint: where it can be reached, between `start` and `stop`.
    """

    def __init__(self, options: SandboxOptions) -> None:
        self._options = options
        self._process: multiprocessing.process.BaseProcess | None = None
        self.endpoint = Endpoint("", None, None)

    def start(self) -> None:
        """Start the process and wait until it is ready.

        Raises:
            SandboxError: it did not get ready.
        """
        # A fresh interpreter: a fork would copy the loop and the threads of this one.
        context = multiprocessing.get_context("spawn")
        ours, theirs = context.Pipe()
        self._process = context.Process(target=_child, args=(self._options, theirs), name="berth-sandbox", daemon=True)
        try:
            with children_ignore_interrupts():
                self._process.start()
            theirs.close()
            answer = ours.recv() if ours.poll(_START_S) else SandboxError(f"not ready after {_START_S:g} s")
        except EOFError:
            answer = SandboxError("the process ended before it was ready")
        except BaseException:
            self.stop()
            raise
        finally:
            ours.close()
        if not isinstance(answer, Endpoint):
            self.stop()
            raise SandboxError(f"the sandbox did not start: {answer}")
        self.endpoint = answer

    def stop(self) -> None:
        process = self._process
        self._process = None
        if process is None:
            return
        process.terminate()
        process.join(_STOP_S)
        if process.is_alive():
            process.kill()
            process.join()
        process.close()

    @property
    def pid(self) -> int | None:
        return self._process.pid if self._process is not None else None

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


@contextmanager
def children_ignore_interrupts() -> Iterator[None]:
    """Make child processes that start in this context ignore SIGINT, so that the parent decides when they end.

    Ctrl-C sends SIGINT to the whole process group, including children that cannot handle it yet.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _child(options: SandboxOptions, ready: Connection) -> None:
    try:
        asyncio.run(_serve_until_terminated(options, ready))
    except OSError as error:
        ready.send(str(error))


async def _serve_until_terminated(options: SandboxOptions, ready: Connection) -> None:
    task = asyncio.ensure_future(serve(options, ready.send))
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    try:
        await task
    except asyncio.CancelledError:
        return
