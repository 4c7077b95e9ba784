"""A control plane as kubeadm makes it: each API server uses only the member of etcd on its own machine."""

import time
from collections.abc import Sequence
from contextlib import ExitStack
from http.client import HTTPException
from pathlib import Path

from testkit.servers.client import ApiClient, ApiError
from testkit.servers.controlplane import LOOPBACK, POLL_S, ControlPlane, ControlPlaneError, free_ports
from testkit.servers.tcp_proxy import TcpProxy

_MEMBERS = ("etcd", "etcd-without-server", "weak-etcd")
_WEAK = _MEMBERS[-1]


class RedundantPlane(ControlPlane):
    """Three members of etcd, and two API servers. `server` stays healthy, and `weak_server` can lose its member.

    The members reach each other through proxies, which can cut the weak one off.
    """

    def __init__(self, assets: Path, apiserver_flags: Sequence[str] = ()) -> None:
        super().__init__(assets, apiserver_flags=apiserver_flags)
        (self._weak_port,) = free_ports(1)
        self.weak_server = f"https://{LOOPBACK}:{self._weak_port}"
        urls = (self.etcd_url, *(f"http://{LOOPBACK}:{port}" for port in free_ports(2)))
        self._urls = dict(zip(_MEMBERS, urls, strict=True))
        self._peer_ports = dict(zip(_MEMBERS, free_ports(3), strict=True))
        self._proxies = {name: TcpProxy(f"http://{LOOPBACK}:{port}") for name, port in self._peer_ports.items()}
        self._running_proxies = ExitStack()

    def start(self) -> None:
        """The weak member joins last, so that its end causes no election."""
        super().start()
        try:
            self._start_member(_WEAK)
            self.start_weak_server()
        except BaseException:
            self.stop()
            raise

    def start_weak_server(self) -> None:
        flags = self._kube_apiserver_flags(self._urls[_WEAK], self._weak_port)
        self._spawn("weak-apiserver", flags, "kube-apiserver")
        self._wait_until_ready("weak-apiserver", self.weak_server)

    def stop(self) -> None:
        super().stop()
        self._running_proxies.close()

    def kill_weak_member(self) -> None:
        self.process(_WEAK).kill()

    def cut_weak_member_off(self) -> None:
        """Let nothing pass between it and its peers. Each request of a member has that member's URL in a header."""
        for name, proxy in self._proxies.items():
            proxy.block(b"" if name == _WEAK else self._proxies[_WEAK].url.encode())

    def wait_until_weak_server_is_unready(self) -> None:
        """Return when the health check of a load balancer would fail."""
        client = ApiClient(self.weak_server, self.token_of("admin"), timeout_s=5)
        until_s = time.monotonic() + self.deadline_s
        while time.monotonic() < until_s:
            try:
                client.request("GET", "/readyz")
            except OSError, HTTPException, ApiError:
                return
            time.sleep(POLL_S)
        raise ControlPlaneError(f"the API server is still ready {self.deadline_s:g} s after the end of its etcd")

    def _start_etcd(self) -> None:
        for proxy in self._proxies.values():
            self._running_proxies.enter_context(proxy)
        for name in _MEMBERS[:-1]:
            self._start_member(name)

    def _start_member(self, name: str) -> None:
        flags = [
            *self._etcd_flags(name, self._urls[name], self._peer_ports[name]),
            f"--name={name}",
            "--watch-progress-notify-interval=5s",  # as kubeadm sets it
            f"--initial-advertise-peer-urls={self._proxies[name].url}",
            f"--initial-cluster={','.join(f'{member}={proxy.url}' for member, proxy in self._proxies.items())}",
        ]
        self._spawn(name, flags, "etcd")
