"""The scenes of the network: what each needs, and the rows that it adds to the table."""

from collections.abc import Callable, Mapping, Sequence
from enum import Enum, auto
from functools import partial
from typing import NamedTuple

from hack.suites.chaos import network_faults as faults
from hack.suites.chaos.faults import FaultPlan
from hack.suites.chaos.large_cluster import NODE_COUNT, POD_COUNT, fill_large_cluster
from hack.suites.chaos.network_plays import Cordon, IdleCost, Outcome, install_queues, lower_a_limit, stay_idle
from hack.suites.chaos.network_site import Setup, Site
from hack.suites.chaos.proxy import ChaosProxy
from hack.suites.chaos.wait_ledger import Isolation
from testkit.live.quotas import quota_profile
from testkit.servers.tls_proxy import TlsProxy


class Goal(Enum):
    PROMPT = auto()  # no wrong binding, no lost lease, and no long wait
    AS_KUBE_SCHEDULER = auto()  # only as far as kube-scheduler achieves that
    FULL_LIST = auto()  # a full list happens, and pods may wait for it
    ISOLATED = auto()  # the pods that the fault does not concern start at once
    ISOLATED_AT_START = auto()  # they wait only for the scheduler's start


Result = Outcome | IdleCost | Isolation


class Row(NamedTuple):
    title: str
    play: Callable[[Site], Mapping[str, Result]]
    goal: Goal = Goal.PROMPT


class NetworkScene(NamedTuple):
    """Rows that are played on one site. A large scene has only the judged Berth, and the machine to itself."""

    setup: Setup
    rows: Sequence[Row]
    has_kube_scheduler: bool = True
    is_large: bool = False


_PLAIN = Setup()
_TWO_SERVERS = Setup(two_servers=True)
_NO_CACHE = Setup(apiserver_flags=["--watch-cache=false"])
_HTTP1 = Setup(ingress=partial(TlsProxy, http2=False))
_HTTP2 = Setup(ingress=partial(TlsProxy, http2=True))
_QUEUES = Setup(
    ingress=lambda url: ChaosProxy(url, FaultPlan(seed=1)),
    profile=quota_profile(queuesFrom="Volcano"),
    fill=install_queues,
)
_LONG_LEASE = Setup(election={"leaseDuration": "300s", "renewDeadline": "240s"})  # so that the caches outlive a restore


def _scene(title: str, play: Cordon, setup: Setup = _PLAIN) -> NetworkScene:
    return NetworkScene(setup, [Row(title, play, Goal.AS_KUBE_SCHEDULER if setup is _HTTP1 else Goal.PROMPT)])


SCENES = {
    "idle": NetworkScene(_PLAIN, [Row("No pods: requests a minute; audit log a day; CPU", stay_idle)]),
    "dead_machine": _scene("A third of new connections go to a dead machine", Cordon(faults.kill_a_machine)),
    "own_machine_dead": _scene("The same, and all open ones led to that machine", Cordon(faults.kill_own_machine)),
    "no_new_connections": _scene("No new connection opens", Cordon(faults.open_no_connection)),
    "slow_answer": _scene(
        f"The same, and one binding takes {faults.SLOW_BINDING_S:g} s",
        Cordon(faults.open_no_connection, faults.hold_a_binding),
        Setup(fill=faults.install_webhook),
    ),
    "no_dns": _scene("The name server does not answer", Cordon(meanwhile=faults.silence_dns), Setup(by_name=True)),
    "slow_server": _scene(f"All data of the server comes {faults.LATE_EVENT_S:g} s late", Cordon(faults.delay_data)),
    "frozen_connections": _scene("All open connections freeze", Cordon(faults.freeze_all)),
    "frozen_bindings": _scene("The same, with bindings in flight", Cordon(faults.freeze_bindings)),
    "frozen_nodes": _scene("The connection with the nodes freezes", Cordon(faults.freeze_nodes)),
    "lost_etcd": _scene(
        "The API server loses its etcd", Cordon(faults.cut_etcd_off, faults.drop_weak_server), _TWO_SERVERS
    ),
    "lost_etcd_behind_nodes": _scene(
        "The API server that sends the nodes loses its etcd",
        Cordon(faults.cut_etcd_off_behind_nodes),
        Setup(two_servers=True, begins_healthy=True),
    ),
    "lost_etcd_after_goaway": _scene(
        "An API server sends GOAWAY, and later loses its etcd",
        Cordon(faults.cut_etcd_off_after_goaway),
        Setup(two_servers=True, apiserver_flags=["--goaway-chance=0.02"]),
    ),
    "rolling_restart": _scene(
        "Two API servers restart in turn", Cordon(meanwhile=faults.restart_in_turn), _TWO_SERVERS
    ),
    "restored_etcd": _scene("etcd is restored from a backup", Cordon(faults.restore_etcd), _LONG_LEASE),
    "lowered_limit": NetworkScene(
        _QUEUES, [Row("A Queue's limit is lowered during an outage", lower_a_limit)], has_kube_scheduler=False
    ),
    "resets": _scene(
        f"All connections are reset every {faults.RESET_EVERY_S} s", Cordon(meanwhile=faults.keep_resetting)
    ),
    "idle_streams": _scene(
        f"A proxy cuts streams that are idle for {faults.IDLE_LIMIT_S} s",
        Cordon(meanwhile=faults.keep_cutting_idle),
        _HTTP2,
    ),
    "no_cache_idle_streams": _scene(
        "The same, without the watch cache",
        Cordon(meanwhile=faults.keep_cutting_idle),
        _NO_CACHE._replace(ingress=_HTTP2.ingress),
    ),
    "no_cache_frozen_nodes": _scene(
        "Without the watch cache, the connection with the nodes freezes", Cordon(faults.freeze_nodes), _NO_CACHE
    ),
    "http1_idle_connections": _scene(
        f"HTTP/1.1: a proxy cuts connections that are idle for {faults.IDLE_LIMIT_S} s",
        Cordon(meanwhile=faults.keep_cutting_idle),
        _HTTP1,
    ),
    "http1_frozen_connections": _scene("HTTP/1.1: all open connections freeze", Cordon(faults.freeze_all), _HTTP1),
    "http1_frozen_nodes": _scene(
        "HTTP/1.1: the connection with the nodes freezes", Cordon(faults.freeze_nodes), _HTTP1
    ),
    "large_cluster": NetworkScene(
        Setup(two_servers=True, fill=fill_large_cluster),
        [
            Row(
                f"{NODE_COUNT} nodes and {POD_COUNT} pods: two API servers restart in turn",
                Cordon(meanwhile=faults.restart_in_turn),
            ),
            Row(
                f"The same cluster, after an outage of {faults.OUTAGE_S} s",
                Cordon(faults.refuse_briefly),
                Goal.FULL_LIST,
            ),
        ],
        has_kube_scheduler=False,
        is_large=True,
    ),
}
