"""The servers and the schedulers of one scene of the network. Each scheduler has its own balancer, user and lease."""

import itertools
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import MappingProxyType
from typing import Any, NamedTuple

from hack.suites.chaos.proxy import ChaosProxy
from testkit.live.manifests import a_node, a_pod
from testkit.servers.audit_log import Audit
from testkit.servers.client import PODS, ApiClient
from testkit.servers.controlplane import LOOPBACK, ControlPlane
from testkit.servers.redundant_plane import RedundantPlane
from testkit.servers.scheduler import SchedulerError, SchedulerProcess
from testkit.servers.tcp_proxy import TcpProxy
from testkit.servers.tls_proxy import TlsProxy

from berth.simulated.sandbox.kubeconfig import write_kubeconfig

RECOVERY_S = 60  # at most, for the last pods; longer than any timeout of a request
START_S = 180  # at most, for a server or a scheduler on a busy machine
KUBE_SCHEDULER = "kube-scheduler"
SERVER_NAME = "kubernetes.default.svc"  # the API server's certificate has it
NAME_SERVER = "127.53.0.1"
_PREFERENCE = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["cordoned"]}]}
_AFFINITY = {
    "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": _PREFERENCE}]}
}
_ALL_PERMISSIONS = {
    "apiVersion": "rbac.authorization.k8s.io/v1",
    "kind": "ClusterRoleBinding",
    "metadata": {"name": "schedulers"},
    "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
    "subjects": [{"kind": "Group", "name": "schedulers"}],
}
_WITH_OWN_NAMES = 'mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/resolv.conf" /etc/resolv.conf && exec "$@"'

Ingress = TlsProxy | ChaosProxy


class Setup(NamedTuple):
    """The servers, proxies and settings that a scene needs besides one API server.

    Attributes:
        two_servers: a `RedundantPlane`. The schedulers connect to its weak server, unless *begins_healthy*.
        by_name: the schedulers must resolve the name of their balancer.
        ingress: makes a proxy between a scheduler and its balancer, from the balancer's URL.
        in_kube_system: the schedulers have service accounts there, to which API Priority and Fairness applies.
        election: further fields of the schedulers' configuration.
        profile, connection: further fields of Berth's configuration.
        fill: creates objects before the schedulers start.
    """

    two_servers: bool = False
    begins_healthy: bool = False
    apiserver_flags: Sequence[str] = ()
    by_name: bool = False
    ingress: Callable[[str], Ingress] | None = None
    in_kube_system: bool = False
    election: Mapping[str, str] = MappingProxyType({})
    profile: Mapping[str, Any] = MappingProxyType({})
    connection: Mapping[str, int] = MappingProxyType({})
    fill: Callable[[Site], None] | None = None


class Site:
    """The running servers, proxies and schedulers, and a record of the pods and of the schedulers' exits.

    Attributes:
        stack: for further servers, which end with the site.
    """

    def __init__(self, plane: ControlPlane, audit: Audit, folder: Path, stack: ExitStack) -> None:
        self.stack = stack
        self.plane = plane
        self.audit = audit
        self.hosts = folder / "hosts"
        self.api = plane.client()
        self.balancers: list[TcpProxy] = []
        self.ingresses: list[Ingress] = []
        self.schedulers: list[SchedulerProcess] = []
        self.created_s: dict[str, float] = {}
        self.exits: list[str] = []
        self._numbers = itertools.count()

    @property
    def redundant(self) -> RedundantPlane:
        assert isinstance(self.plane, RedundantPlane)
        return self.plane

    def lead_to(self, server: str) -> None:
        self.api = ApiClient(server, self.plane.token_of("admin"))
        for balancer in self.balancers:
            balancer.lead_to(server)

    def create_pods(self, prefix: str = "pod", **spec: Any) -> None:
        """Give each scheduler a pod that prefers the node `cordoned`."""
        for scheduler in self.schedulers:
            name = f"{prefix}-{next(self._numbers)}"
            self.api.create(a_pod(name, schedulerName=scheduler.name, affinity=_AFFINITY, **spec))
            self.created_s[name] = time.time()

    def seconds(self, count: int) -> Iterator[int]:
        """Count the seconds, and start the schedulers that have exited."""
        began_s = time.monotonic()
        for second in range(count):
            time.sleep(max(0.0, began_s + second - time.monotonic()))
            for scheduler in self.schedulers:
                if not scheduler.is_running:
                    self.exits.append(scheduler.name)
                    scheduler.start()
            yield second

    def wait_for_bindings(self, limit_s: int = RECOVERY_S) -> bool:
        """Return whether all pods were bound in time."""
        return any(not self.api.items(PODS, {"fieldSelector": "spec.nodeName="}) for _ in self.seconds(limit_s))


@contextmanager
def running_site(assets: Path, folder: Path, commands: Mapping[str, list[str]], setup: Setup) -> Iterator[Site]:
    """Start all servers and schedulers, and wait until each scheduler has bound a pod."""
    audit = Audit(folder, recorded=tuple(commands))
    flags = [*audit.flags, *setup.apiserver_flags]
    plane = RedundantPlane(assets, flags) if setup.two_servers else ControlPlane(assets, apiserver_flags=flags)
    plane.deadline_s = START_S
    users = {name: f"system:serviceaccount:kube-system:{name}" if setup.in_kube_system else name for name in commands}
    for user in users.values():
        plane.add_user(user, ["schedulers" if setup.in_kube_system else "system:masters"])
    with plane, ExitStack() as stack:
        site = Site(plane, audit, folder, stack)
        for obj in (_ALL_PERMISSIONS, a_node("cordoned", pods=5000), a_node("spare", pods=5000)):
            site.api.create(obj)
        if setup.fill:
            setup.fill(site)
        site.hosts.write_text(f"{LOOPBACK} {SERVER_NAME}\n", "ascii")
        (folder / "resolv.conf").write_text(f"nameserver {NAME_SERVER}\n", "ascii")
        wrapper = ["unshare", "--mount", "sh", "-c", _WITH_OWN_NAMES, str(folder)] if setup.by_name else []
        for name, command in commands.items():
            kubeconfig = folder / f"{name}.kubeconfig"
            _connect(site, users[name], kubeconfig, setup)
            own = Setup() if name == KUBE_SCHEDULER else setup
            config = {
                "clientConnection": {"kubeconfig": str(kubeconfig), **own.connection},
                "leaderElection": {"resourceName": name, **setup.election},
                "profiles": [{"schedulerName": name, **own.profile}],
            }
            scheduler = SchedulerProcess(
                folder,
                "--secure-port=0",
                config=config,
                name=name,
                environment=dict.fromkeys(("NO_PROXY", "no_proxy"), "*"),
                command=[*wrapper, *command],
            )
            site.schedulers.append(stack.enter_context(scheduler))
        site.create_pods()
        if not site.wait_for_bindings(START_S):
            raise SchedulerError(
                "\n".join(["a first pod is not bound", *(each.log_tail() for each in site.schedulers)])
            )
        yield site


def _connect(site: Site, user: str, kubeconfig: Path, setup: Setup) -> None:
    """Start the proxies of one scheduler, and write its kubeconfig."""
    plane = site.plane
    server = site.redundant.weak_server if setup.two_servers and not setup.begins_healthy else plane.server
    balancer = site.stack.enter_context(TcpProxy(server))
    site.balancers.append(balancer)
    if setup.ingress:
        ingress = setup.ingress(balancer.url)
        site.stack.enter_context(ingress)
        ingress.kubeconfig(kubeconfig, plane.token_of(user))
        site.ingresses.append(ingress)
    else:
        url = balancer.url.replace(LOOPBACK, SERVER_NAME) if setup.by_name else balancer.url
        write_kubeconfig(kubeconfig, url, token=plane.token_of(user), ca_pem=plane.ca_file.read_bytes())
