"""One interface for the embedded and the real API server, so that a test can run on both."""

from collections.abc import Callable
from pathlib import Path
from typing import Protocol, Self

from testkit.servers import history
from testkit.servers.client import ApiClient
from testkit.servers.controlplane import ControlPlane, free_ports
from testkit.servers.history import Written
from testkit.servers.loop_thread import LoopThread

from berth.simulated.sandbox.api_server import EmbeddedApiServer, ServerOptions
from berth.simulated.sandbox.kubeconfig import write_kubeconfig

REPLICAS = ("replica-a", "replica-b")  # accounts of the real cluster with every right


class Cluster(Protocol):
    """An API server that starts empty."""

    @property
    def api(self) -> ApiClient:
        """The administrator's client."""

    @property
    def kubeconfig(self) -> Path:
        """The administrator's credentials."""

    def restart(self) -> None:
        """End the server and start it again, with every object kept and every connection broken."""

    def compact(self) -> None:
        """Compact the history. A watch from before the last restart gets 410."""

    def revision(self) -> int:
        """The number of the latest write."""

    def written(self, plural: str, since: int) -> list[Written]:
        """Every version of every object of a kind, such as ``pods``, written after the revision *since*, in order."""


class EmbeddedCluster:
    """The embedded API server, on a thread of its own; a context manager."""

    def __init__(self, folder: Path) -> None:
        (port,) = free_ports(1)  # one that is still free after a restart
        self._server = EmbeddedApiServer(ServerOptions(port=port))
        self._thread = LoopThread("embedded-api-server")
        self.kubeconfig = folder / "embedded.kubeconfig"

    def __enter__(self) -> Self:
        self._thread.start()
        self._thread.call(self._server.start())
        write_kubeconfig(self.kubeconfig, self._server.url)
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._thread.call(self._server.stop())
        self._thread.stop()

    @property
    def api(self) -> ApiClient:
        return ApiClient(self._server.url)

    def restart(self) -> None:
        self._thread.call(self._server.stop())
        self._thread.call(self._server.start())

    def compact(self) -> None:
        self._thread.call(self._on_loop(self._server.registry.store.compact))

    def revision(self) -> int:
        return self._server.registry.store.version

    def written(self, plural: str, since: int) -> list[Written]:
        registry = self._server.registry
        found = registry.store.collection(registry.table.served("", "v1", plural))
        changes = self._thread.call(self._on_loop(lambda: found.changes_from(found.position_after(since))))
        return [Written(change.version, change.entry.obj) for change in changes if change.kind != "DELETED"]

    async def _on_loop[T](self, call: Callable[[], T]) -> T:
        return call()


class RealCluster:
    """A kube-apiserver with its etcd, which the suite may kill."""

    def __init__(self, plane: ControlPlane) -> None:
        self.plane = plane

    @property
    def api(self) -> ApiClient:
        return self.plane.client()

    @property
    def kubeconfig(self) -> Path:
        return self.plane.admin_kubeconfig

    def restart(self) -> None:
        """Restart, and write to etcd in between, so that the new watch cache starts at a later revision."""
        self.plane.kill_apiserver()
        history.write_marker(self.plane.etcd_url)
        self.plane.start_apiserver()

    def compact(self) -> None:
        self.plane.compact_etcd()

    def revision(self) -> int:
        return history.etcd_revision(self.plane.etcd_url)

    def written(self, plural: str, since: int) -> list[Written]:
        return history.written(self.plane.etcd_url, plural, since)
