"""The faults of the network and of the API servers, as functions that act on a `Site`."""

import socket
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from hack.suites.chaos.network_site import NAME_SERVER, Site
from testkit.servers.client import NODES
from testkit.servers.tcp_proxy import TcpProxy
from testkit.servers.tls_proxy import TlsProxy
from testkit.servers.webhook import HoldingWebhook

FAULT_S = 40  # longer than kube-scheduler needs to lose its lease and come back
LATE_EVENT_S = 1.0  # half of it is ample to create a pod for each scheduler
IN_FLIGHT = "in-flight"  # the prefix of pods that are created before the cordon, and so may go to any node
IDLE_LIMIT_S = 5  # of a proxy; short, to save time, but above the period of renewals, as with any real proxy
RESET_EVERY_S = 10
SLOW_BINDING_S = 3.0
OUTAGE_S = 4  # long enough for a full list, and short enough to keep a lease


def set_cordon(site: Site, *, cordoned: bool) -> None:
    site.api.patch(f"{NODES}/cordoned", {"spec": {"unschedulable": cordoned}})


def freeze_all(site: Site) -> None:
    for balancer in site.balancers:
        balancer.freeze_all()


def freeze_bindings(site: Site) -> None:
    """Freeze all connections, and send a binding over a frozen one.

    A webhook cannot keep a binding in flight for this, since the server would still store it. So the pods' watches get
    their events late, when the connections pass no more requests.
    """
    delay_data(site)
    site.create_pods(IN_FLIGHT)
    time.sleep(LATE_EVENT_S / 2)
    for balancer in site.balancers:
        balancer.freeze_all()
        balancer.delay_s = 0.0


def freeze_nodes(site: Site) -> None:
    _on_all_balancers(site, lambda balancer: balancer.freeze_busiest(lambda: _change_a_node(site)))


def cut_etcd_off(site: Site) -> None:
    site.redundant.cut_weak_member_off()


def drop_weak_server(site: Site) -> None:
    """Act as a balancer's health check."""
    site.redundant.wait_until_weak_server_is_unready()
    site.lead_to(site.plane.server)


def cut_etcd_off_behind_nodes(site: Site) -> None:
    """A balancer spreads connections. The one with the nodes reaches the weak server, which then loses its etcd."""
    weak = site.redundant.weak_server
    _on_all_balancers(site, lambda balancer: balancer.move_busiest(lambda: _change_a_node(site), weak))
    time.sleep(2.0)  # for the watch to open again
    site.lead_to(site.plane.server)
    cut_etcd_off(site)


def cut_etcd_off_after_goaway(site: Site) -> None:
    """With `--goaway-chance`, requests move to the healthy server. Only old watches may stay on the weak one."""
    site.lead_to(site.plane.server)
    for _ in site.seconds(15):
        for _ in range(5):
            site.create_pods()
    site.wait_for_bindings()
    site.created_s.clear()
    cut_etcd_off(site)


def kill_a_machine(site: Site) -> None:
    for balancer in site.balancers:
        balancer.dead_share = 1 / 3


def kill_own_machine(site: Site) -> None:
    kill_a_machine(site)
    freeze_all(site)


def open_no_connection(site: Site) -> None:
    for balancer in site.balancers:
        balancer.dead_share = 1.0


def install_webhook(site: Site) -> None:
    webhook = site.stack.enter_context(HoldingWebhook("CREATE", "pods/binding", SLOW_BINDING_S))
    site.api.create(webhook.configuration())


def hold_a_binding(site: Site) -> None:
    time.sleep(FAULT_S / 4)
    site.create_pods("slow")


def silence_dns(site: Site) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind((NAME_SERVER, 53))
        names = site.hosts.read_bytes()
        site.hosts.write_bytes(b"")
        time.sleep(FAULT_S)
        site.hosts.write_bytes(names)


def delay_data(site: Site) -> None:
    for balancer in site.balancers:
        balancer.delay_s = LATE_EVENT_S


def restart_in_turn(site: Site) -> None:
    plane = site.redundant
    site.lead_to(plane.server)
    plane.process("weak-apiserver").terminate()
    plane.start_weak_server()
    time.sleep(FAULT_S / 4)
    site.lead_to(plane.weak_server)
    time.sleep(1.0)  # for our own running request
    plane.process("kube-apiserver").terminate()
    plane.start_apiserver()


def keep_resetting(site: Site) -> None:
    for _ in range(FAULT_S // RESET_EVERY_S):
        for balancer in site.balancers:
            balancer.cut_idle(0.0)
        time.sleep(RESET_EVERY_S)


def keep_cutting_idle(site: Site) -> None:
    """Cut idle streams, and idle connections, which over HTTP/1.1 have one stream each."""
    proxies = [each for each in site.ingresses if isinstance(each, TlsProxy)]
    cuts = 0
    for _ in range(FAULT_S):
        cuts += sum(proxy.cut_idle_streams(IDLE_LIMIT_S) for proxy in proxies)
        cuts += sum(balancer.cut_idle(IDLE_LIMIT_S) for balancer in site.balancers)
        time.sleep(1.0)
    if not cuts:
        raise RuntimeError("the proxies found nothing idle, so the fault did not happen")


def refuse_briefly(site: Site) -> None:
    for balancer in site.balancers:
        balancer.refuses = True
        balancer.cut_idle(0.0)
    time.sleep(OUTAGE_S)
    for balancer in site.balancers:
        balancer.refuses = False


def restore_etcd(site: Site) -> None:
    """Restore a backup in which the node is cordoned. No event tells of that, and no revision reveals the restore."""
    set_cordon(site, cordoned=True)
    site.plane.back_up_etcd()
    set_cordon(site, cordoned=False)
    time.sleep(3.0)  # for the schedulers to see it
    for balancer in site.balancers:
        balancer.refuses = True
    seen_revision = int(site.api.get(NODES)["metadata"]["resourceVersion"])
    site.plane.restore_etcd()
    filler = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "filler-"}}
    while int(site.api.create(filler)["metadata"]["resourceVersion"]) < seen_revision + 20:
        pass
    for balancer in site.balancers:
        balancer.refuses = False


def _on_all_balancers(site: Site, act: Callable[[TcpProxy], None]) -> None:
    """Act at once, so that the fault begins at the same time for all schedulers."""
    with ThreadPoolExecutor(len(site.balancers)) as pool:
        list(pool.map(act, site.balancers))


def _change_a_node(site: Site) -> None:
    site.api.patch(f"{NODES}/spare", {"metadata": {"annotations": {"filler": f"{time.time()}{'x' * 200_000}"}}})
    time.sleep(0.7)
