"""A real control plane for tests: etcd and kube-apiserver on loopback, with their files in one folder.

The binaries come from ``make envtest`` or ``KUBEBUILDER_ASSETS``. Users authenticate by token. ``admin`` may do
everything, and RBAC governs the others. There is no kubelet. Controllers run only after ``start_controller_manager``.

For speed, etcd does not sync to disk.
"""

import base64
import itertools
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from http.client import HTTPException
from pathlib import Path
from typing import Self

import yaml
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from testkit.servers.client import ApiClient, ApiError, KeptConnections

LOOPBACK = "127.0.0.1"
PORTS = range(20_000, 30_000)  # below the ephemeral range, so a port stays free across a restart
PORTS_PER_BLOCK = 50
POLL_S = 0.05
LOG_TAIL_LINES = 25
USERS: dict[str, tuple[str, ...]] = {
    "admin": ("system:masters",),
    "berth": (),  # has only the permissions that RBAC grants it
    "system:kube-scheduler": (),  # the account to which the cluster's own rules bind the scheduler's role
}


class ControlPlaneError(Exception):
    """A server did not start, or ended; the text holds the end of its log."""


def freeze(process: subprocess.Popen[bytes]) -> None:
    """Stops a child process, and returns when all its threads have stopped.

    One thread takes the signal. On a busy machine, the others can answer a whole request before it gets a core.
    """
    process.send_signal(signal.SIGSTOP)
    _, status = os.waitpid(process.pid, os.WUNTRACED)
    if not os.WIFSTOPPED(status):
        raise ChildProcessError(f"process {process.pid} ended with {os.waitstatus_to_exitcode(status)}")


class ServerProcess:
    """One server as a child process in a process group, its output in a file."""

    def __init__(self, name: str, command: Sequence[str], log: Path, process_group: int) -> None:
        self.name = name
        self.log = log
        with log.open("ab") as output:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=process_group
            )

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def is_running(self) -> bool:
        return self._process.poll() is None

    def check(self) -> None:
        """Raises ControlPlaneError if the process has ended."""
        if not self.is_running:
            raise ControlPlaneError(f"{self.name} ended with {self._process.returncode}\n{self.log_tail()}")

    def log_tail(self) -> str:
        lines = self.log.read_text(encoding="utf-8", errors="replace").splitlines()[-LOG_TAIL_LINES:]
        return "\n".join([f"the end of {self.log.name}:", *lines])

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def terminate(self, timeout_s: float = 10.0) -> int:
        """Sends SIGTERM, then SIGKILL after the timeout. Returns the exit code."""
        self._process.terminate()
        try:
            return self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self._process.kill()
            return self._process.wait()

    def pause(self) -> None:
        """Freezes the process. Connections stay open, but get no responses."""
        freeze(self._process)

    def resume(self) -> None:
        self._process.send_signal(signal.SIGCONT)


class Guard:
    """Cleans up even if the test run is killed.

    A shell waits on a pipe, which closes when this process exits. The shell then removes the folder and kills its
    process group, in which the servers run. The separate group also keeps Ctrl-C from reaching the servers.
    """

    SCRIPT = 'read -r _; rm -rf -- "$1"; kill -s KILL 0'

    def __init__(self, folder: Path) -> None:
        command = ["/bin/sh", "-c", self.SCRIPT, "guard", str(folder)]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, process_group=0)
        self.process_group = self._process.pid

    def dismiss(self) -> None:
        """Ends only the guard. Call it after stopping the servers."""
        self._process.kill()
        self._process.communicate()  # closes the pipe, too


class ControlPlane:
    """etcd and kube-apiserver, from ``start`` (or ``with``) to ``stop``.

    Args:
        assets: the folder with the binaries.
        benchmark: take the API server's limits on requests in flight away.
        service_accounts: keep the admission plugin that gives every pod a service account; without a controller
            manager there is none to give, and no pod can be created.
        node_taints: keep the admission plugin that taints new nodes as not ready, which a kubelet would have undone.
        apiserver_flags: further flags, such as ``--runtime-config=...``; they come last and win.
        deadline_s: how long a start or a restart may take.
    """

    def __init__(
        self,
        assets: Path,
        *,
        benchmark: bool = False,
        service_accounts: bool = False,
        node_taints: bool = False,
        apiserver_flags: Sequence[str] = (),
        deadline_s: float = 90.0,
    ) -> None:
        self.assets = assets
        self.benchmark = benchmark
        self.deadline_s = deadline_s
        off = {"ServiceAccount": service_accounts, "TaintNodesByCondition": node_taints}
        self._admission_off = [name for name, keep in off.items() if not keep]
        self._apiserver_flags = tuple(apiserver_flags)
        self._users = dict(USERS)
        self._kept = KeptConnections()
        self._servers: dict[str, ServerProcess] = {}
        self._temporary: tempfile.TemporaryDirectory[str] | None = None
        self._guard: Guard | None = None
        self._etcd_port, self._etcd_peer_port, self._port = free_ports(3)
        self.server = f"https://{LOOPBACK}:{self._port}"
        self.version = ""  # such as v1.37.2, known once started

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.stop()

    def add_user(self, name: str, groups: Sequence[str] = ()) -> None:
        """Adds a user to those of ``USERS``; the API server reads them when it starts."""
        self._users[name] = tuple(groups)

    @property
    def folder(self) -> Path:
        """The folder with the data, logs and credentials of the running servers."""
        if self._temporary is None:
            raise ControlPlaneError("the control plane has not been started")
        return Path(self._temporary.name)

    @property
    def process_group(self) -> int:
        """The servers' process group. If the test run is killed, all processes in it end."""
        if self._guard is None:
            raise ControlPlaneError("the control plane has not been started")
        return self._guard.process_group

    @property
    def ca_file(self) -> Path:
        """The authority that signed the API server's certificate."""
        return self.folder / "certs" / "apiserver.crt"

    @property
    def etcd_url(self) -> str:
        """The store itself, for tests that look behind the API server."""
        return f"http://{LOOPBACK}:{self._etcd_port}"

    @property
    def admin_kubeconfig(self) -> Path:
        return self.kubeconfig_for("admin")

    @property
    def pids(self) -> dict[str, int]:
        """The process ids of the servers that run, by name."""
        return {name: server.pid for name, server in self._servers.items() if server.is_running}

    def process(self, name: str) -> ServerProcess:
        """A server by the name of its binary, to pause it or to read its log."""
        return self._servers[name]

    def client(self, user: str = "admin") -> ApiClient:
        return ApiClient(self.server, self.token_of(user), ca_file=self.ca_file, kept=self._kept)

    def token_of(self, user: str) -> str:
        if user not in self._users:
            raise ControlPlaneError(f"no user {user!r}: want one of {', '.join(self._users)}")
        return f"token-of-{user.replace(':', '-')}"

    def kubeconfig_for(self, user: str) -> Path:
        """A kubeconfig file with the user's token, complete in itself; written on first use."""
        path = self.folder / f"{user.replace(':', '-')}.kubeconfig"
        if not path.exists():
            authority = base64.b64encode(self.ca_file.read_bytes()).decode()
            cluster = {"server": self.server, "certificate-authority-data": authority}
            config = {
                "apiVersion": "v1",
                "kind": "Config",
                "clusters": [{"name": "test", "cluster": cluster}],
                "users": [{"name": user, "user": {"token": self.token_of(user)}}],
                "contexts": [{"name": "test", "context": {"cluster": "test", "user": user}}],
                "current-context": "test",
            }
            path.write_text(yaml.safe_dump(config), encoding="utf-8")
        return path

    def start(self) -> None:
        """Starts both servers and waits until they serve.

        Raises:
            ControlPlaneError: a server ended, or was not ready in time. Nothing is left running.
        """
        self._temporary = tempfile.TemporaryDirectory(prefix="berth-controlplane-")
        self._guard = Guard(self.folder)
        try:
            self._write_users_and_key()
            self._start_etcd()
            self.start_apiserver()
            self.version = self.client().get("/version")["gitVersion"]
        except BaseException:
            self.stop()
            raise

    def stop(self) -> None:
        """Ends the servers and removes their folder; does nothing if nothing runs.

        The API server is killed first, because a graceful shutdown would wait for etcd.
        """
        for server in reversed(self._servers.values()):
            server.kill()
        self._servers.clear()
        if self._guard is not None:
            self._guard.dismiss()
            self._guard = None
        if self._temporary is not None:
            self._temporary.cleanup()
            self._temporary = None

    def start_apiserver(self) -> None:
        """Starts the API server, on the same port as before if it ran before, and waits until it is ready."""
        self._spawn("kube-apiserver", self._kube_apiserver_flags(self.etcd_url, self._port))
        self._wait_until_ready("kube-apiserver", self.server)

    def kill_apiserver(self) -> None:
        """Ends the API server without a warning."""
        self._servers["kube-apiserver"].kill()

    def restart_apiserver(self) -> None:
        """Kills the API server and starts it again: same port, same certificate, same objects, every watch broken."""
        self.kill_apiserver()
        self.start_apiserver()

    def replace_apiserver(self, *flags: str, assets: Path | None = None) -> None:
        """Restarts the API server with other further flags, and from other *assets* if given, as an upgrade does."""
        self._apiserver_flags = flags
        self.assets = assets or self.assets
        self.restart_apiserver()

    def start_controller_manager(self, *flags: str) -> None:
        """Starts kube-controller-manager with the administrator's rights; it does not take part in elections.

        Raises:
            ControlPlaneError: it ended, or did not report to be healthy in time.
        """
        (port,) = free_ports(1)
        fixed = [
            f"--kubeconfig={self.admin_kubeconfig}",
            f"--authentication-kubeconfig={self.admin_kubeconfig}",
            f"--authorization-kubeconfig={self.admin_kubeconfig}",
            f"--service-account-private-key-file={self._key}",
            f"--root-ca-file={self.ca_file}",
            f"--bind-address={LOOPBACK}",
            f"--secure-port={port}",
            "--leader-elect=false",
        ]
        self._spawn("kube-controller-manager", [*fixed, *flags])
        self._wait_for("kube-controller-manager", ApiClient(f"https://{LOOPBACK}:{port}", timeout_s=5), "/healthz")

    def compact_etcd(self) -> int:
        """Compacts etcd up to its current revision, and returns that revision.

        The API server's watch cache keeps old versions until it restarts.
        """
        etcd = ApiClient(self.etcd_url)
        revision = int(etcd.post("/v3/maintenance/status", {})["header"]["revision"])
        etcd.post("/v3/kv/compaction", {"revision": str(revision), "physical": True})
        return revision

    def back_up_etcd(self) -> None:
        """Copies the data of a lone etcd, which is frozen meanwhile."""
        etcd = self.process("etcd")
        etcd.pause()
        shutil.copytree(self.folder / "etcd", self.folder / "backup")
        etcd.resume()

    def restore_etcd(self) -> None:
        """Restarts both servers from the backup. The revision goes back, as without etcdutl's `--bump-revision`."""
        self.kill_apiserver()
        self.process("etcd").kill()
        shutil.rmtree(self.folder / "etcd")
        (self.folder / "backup").rename(self.folder / "etcd")
        self._start_etcd()
        self.start_apiserver()

    def _spawn(self, name: str, flags: Sequence[str], program: str = "") -> None:
        command = [str(self.assets / (program or name)), *flags]
        log = self.folder / f"{name}.log"
        self._servers[name] = ServerProcess(name, command, log, self.process_group)

    def _wait_until_ready(self, name: str, server: str) -> None:
        client = ApiClient(server, self.token_of("admin"), timeout_s=5)
        self._wait_for(name, client, "/readyz")
        # The namespace is made by a loop that readiness does not wait for, and without it no pod can be created.
        self._wait_for(name, client, "/api/v1/namespaces/default")

    def _wait_for(self, name: str, client: ApiClient, path: str) -> None:
        until = time.monotonic() + self.deadline_s
        last = "no answer"
        while time.monotonic() < until:
            for server in self._servers.values():
                server.check()
            try:
                client.request("GET", path)
            except (OSError, HTTPException, ApiError) as error:
                last = str(error)
            else:
                return
            time.sleep(POLL_S)
        tail = self._servers[name].log_tail()
        raise ControlPlaneError(f"{name}: {path} did not succeed in {self.deadline_s} s ({last})\n{tail}")

    @property
    def _key(self) -> Path:
        return self.folder / "service-accounts.key"

    def _write_users_and_key(self) -> None:
        rows = [
            ",".join([self.token_of(name), name, name, json.dumps(",".join(groups))])
            for name, groups in self._users.items()
        ]
        (self.folder / "tokens.csv").write_text("\n".join(rows) + "\n", encoding="utf-8")
        key = ec.generate_private_key(ec.SECP256R1())
        self._key.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption()))

    def _start_etcd(self) -> None:
        self._spawn("etcd", self._etcd_flags("etcd", self.etcd_url, self._etcd_peer_port))

    def _etcd_flags(self, name: str, url: str, peer_port: int) -> list[str]:
        return [
            f"--data-dir={self.folder / name}",
            f"--listen-client-urls={url}",
            f"--advertise-client-urls={url}",
            f"--listen-peer-urls=http://{LOOPBACK}:{peer_port}",
            "--unsafe-no-fsync",
            f"--quota-backend-bytes={8 << 30}",
            "--log-level=error",
        ]

    def _kube_apiserver_flags(self, etcd_url: str, port: int) -> list[str]:
        limits = [
            "--enable-priority-and-fairness=false",
            "--max-requests-inflight=0",
            "--max-mutating-requests-inflight=0",
        ]
        return [
            f"--etcd-servers={etcd_url}",
            f"--secure-port={port}",
            f"--bind-address={LOOPBACK}",
            f"--advertise-address={LOOPBACK}",  # so that the certificate names it
            "--endpoint-reconciler-type=none",  # nothing runs in this cluster that would look for its API server
            f"--cert-dir={self.folder / 'certs'}",
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--service-account-key-file={self._key}",
            f"--service-account-signing-key-file={self._key}",
            "--service-cluster-ip-range=10.0.0.0/24",
            "--authorization-mode=RBAC",
            f"--token-auth-file={self.folder / 'tokens.csv'}",
            *([f"--disable-admission-plugins={','.join(self._admission_off)}"] if self._admission_off else []),
            *(limits if self.benchmark else []),
            *self._apiserver_flags,
        ]


def free_ports(count: int) -> list[int]:
    """Return unused loopback ports. No port is returned twice, nor to two processes that run at the same time."""
    with _PORTS_LOCK:
        found = list(itertools.islice(_UNUSED_PORTS, count))
    if len(found) < count:
        raise ControlPlaneError(f"no {count} free ports in {PORTS}")
    return found


def _unused_ports() -> Iterator[int]:
    # A port looks free before its server starts, and while it restarts. So a process reserves blocks of TCP ports: it
    # binds the UDP port with the block's first number, and holds it until it exits.
    blocks = PORTS[::PORTS_PER_BLOCK]
    for first in random.sample(blocks, len(blocks)):
        with socket.socket(type=socket.SOCK_DGRAM) as reservation:
            if not _binds(reservation, first):
                continue
            reservation.detach()
        for port in range(first, first + PORTS_PER_BLOCK):
            with socket.socket() as probe:
                unused = _binds(probe, port)
            if unused:
                yield port


def _binds(probe: socket.socket, port: int) -> bool:
    try:
        probe.bind((LOOPBACK, port))
    except OSError:
        return False
    return True


_UNUSED_PORTS = _unused_ports()
_PORTS_LOCK = threading.Lock()  # only one thread may run a generator
