"""The ways to play a scene of the network, and to measure each scheduler. The figures come from the audit log."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from e2e.volcano.manager import install_definitions
from hack.suites.chaos.network_faults import FAULT_S, IN_FLIGHT, OUTAGE_S, set_cordon
from hack.suites.chaos.network_site import START_S, Site
from hack.suites.chaos.proxy import ChaosProxy
from testkit.live.manifests import a_pod
from testkit.live.pod_groups import VolcanoGroups
from testkit.servers.client import PODS, object_path
from testkit.servers.usage import usage_of

CALM_S = 5  # before the fault
SETTLED_S = 30  # after the start, when the first requests are over
IDLE_S = 180  # three periods of the rarest request
QUEUES_LATE_S = 15
QUEUED_PODS, LOWERED_LIMIT = 6, 2  # pods of one CPU
_VOLCANO_DEFINITIONS = Path(__file__).parents[3] / "deploy" / "volcano-crds.yaml"


class Outcome(NamedTuple):
    """The effects of a fault on one scheduler. *longest_wait_s* omits the pods whose own binding was in flight."""

    pods: int
    longest_wait_s: float
    in_flight_wait_s: float
    wrong_bindings: int
    full_lists: int
    lost_leases: int

    def __str__(self) -> str:
        in_flight = f" ({self.in_flight_wait_s:.1f} s in flight)" if self.in_flight_wait_s else ""
        return f"{self.longest_wait_s:.1f} s{in_flight}; {self.wrong_bindings}, {self.full_lists}, {self.lost_leases}"


class IdleCost(NamedTuple):
    requests_per_minute: float
    audit_mb_per_day: float
    millicores: float

    def __str__(self) -> str:
        return f"{self.requests_per_minute:.0f}; {self.audit_mb_per_day:.0f} MB; {self.millicores:.1f} millicores"


def _nothing(site: Site) -> None:
    pass


class Cordon(NamedTuple):
    """Call *strike*, cordon the node that all pods prefer, and create a pod each second while *meanwhile* runs.

    A pod on that node is a wrong binding.
    """

    strike: Callable[[Site], None] = _nothing
    meanwhile: Callable[[Site], None] = _nothing

    def __call__(self, site: Site) -> dict[str, Outcome]:
        set_cordon(site, cordoned=False)
        for _ in site.seconds(CALM_S):
            site.create_pods()
        site.wait_for_bindings()
        time.sleep(0.5)  # or the fault would hit the answer to a binding of the last scheduler, and of no other
        mark = _begin_record(site)
        self.strike(site)
        with ThreadPoolExecutor() as pool:
            fault = pool.submit(self.meanwhile, site)
            time.sleep(0.2)
            set_cordon(site, cordoned=True)
            time.sleep(0.3)
            for second in site.seconds(2 * START_S):
                if second >= FAULT_S and fault.done():
                    break
                site.create_pods()
            fault.result()
        for balancer in site.balancers:
            balancer.dead_share = 0.0
            balancer.delay_s = 0.0
        site.wait_for_bindings()
        return {scheduler.name: _outcome(site, scheduler.name, mark) for scheduler in site.schedulers}


def install_queues(site: Site) -> None:
    install_definitions(site.api, [_VOLCANO_DEFINITIONS])


def lower_a_limit(site: Site) -> dict[str, Outcome]:
    """A Queue's limit is lowered during an outage, after which Queues are served later than the other kinds.

    A pod above the limit is a wrong binding. The Queue's pods wait from the time at which Queues are served.
    A system-critical pod, which must not wait for Queues, is created when the outage ends.
    """
    users = [scheduler.name for scheduler in site.schedulers]
    proxies = [each for each in site.ingresses if isinstance(each, ChaosProxy)]
    queues = [VolcanoGroups().queue(user, capability={"cpu": QUEUED_PODS}) for user in users]
    for queue in queues:
        site.api.create(queue)
    site.api.patch("/api/v1/nodes/spare/status", {"status": {"allocatable": {"cpu": "64"}}})
    time.sleep(CALM_S)
    mark = _begin_record(site)
    for proxy in proxies:
        proxy.isolate()
    for user, queue in zip(users, queues, strict=True):
        site.api.patch(object_path(queue), {"spec": {"capability": {"cpu": LOWERED_LIMIT}}})
        for number in range(QUEUED_PODS):
            pod = a_pod(f"queued-{user}-{number}", cpu="1", schedulerName=user)
            pod["metadata"]["annotations"] = {"scheduling.volcano.sh/queue-name": user}
            site.api.create(pod)
    time.sleep(OUTAGE_S)
    for proxy in proxies:
        proxy.plan.severed = frozenset({"queues"})
        proxy.plan.isolated = False
    site.create_pods("critical", priorityClassName="system-cluster-critical")
    time.sleep(QUEUES_LATE_S)
    for proxy in proxies:
        proxy.plan.heal()
    served_s = time.time()
    site.wait_for_bindings(FAULT_S // 2)  # in vain, unless the limit is exceeded
    return {user: _with_queued_pods(_outcome(site, user, mark), site, user, served_s) for user in users}


def stay_idle(site: Site) -> dict[str, IdleCost]:
    time.sleep(SETTLED_S)
    mark = site.audit.mark()
    cpu_before_s = {scheduler.name: usage_of(scheduler.pid).cpu_s for scheduler in site.schedulers}
    time.sleep(IDLE_S)
    costs = {}
    for scheduler in site.schedulers:
        requests, size_bytes = site.audit.volume(by=scheduler.name, since=mark)
        cpu_s = usage_of(scheduler.pid).cpu_s - cpu_before_s[scheduler.name]
        costs[scheduler.name] = IdleCost(
            requests * 60 / IDLE_S, size_bytes * 86_400 / IDLE_S / 1e6, 1000 * cpu_s / IDLE_S
        )
    return costs


def _begin_record(site: Site) -> int:
    """Forget the earlier pods and exits, and return the audit log's mark."""
    site.created_s.clear()
    site.exits.clear()
    return site.audit.mark()


def _nodes_by_pod(site: Site, user: str) -> dict[str, str | None]:
    pods = site.api.items(PODS, {"fieldSelector": f"spec.schedulerName={user}"})
    return {pod["metadata"]["name"]: pod["spec"].get("nodeName") for pod in pods}


def _bound_s(site: Site, user: str) -> dict[str, float]:
    """The last request counts whatever its code, since a binding may be stored although its answer is an error."""
    return {each.name: datetime.fromisoformat(each.answered).timestamp() for each in site.audit.bindings(by=user)}


def _outcome(site: Site, user: str, mark: int) -> Outcome:
    nodes = _nodes_by_pod(site, user)
    bound_s = _bound_s(site, user)
    names = nodes.keys() & site.created_s.keys()
    in_flight = {name for name in names if name.startswith(IN_FLIGHT)}
    waits_s = {name: (bound_s[name] if nodes[name] else time.time()) - site.created_s[name] for name in names}
    return Outcome(
        pods=len(names),
        longest_wait_s=max(waits_s[name] for name in names - in_flight),
        in_flight_wait_s=max((waits_s[name] for name in in_flight), default=0.0),
        wrong_bindings=sum(nodes[name] == "cordoned" for name in names - in_flight),
        full_lists=site.audit.full_lists(by=user, since=mark),
        lost_leases=site.exits.count(user),
    )


def _with_queued_pods(outcome: Outcome, site: Site, user: str, served_s: float) -> Outcome:
    bound_s = _bound_s(site, user)
    nodes = _nodes_by_pod(site, user)
    times_s = sorted(bound_s[name] for name, node in nodes.items() if node and name.startswith("queued"))
    filled_s = times_s[LOWERED_LIMIT - 1] if len(times_s) >= LOWERED_LIMIT else time.time()
    return outcome._replace(
        pods=outcome.pods + QUEUED_PODS,
        longest_wait_s=max(outcome.longest_wait_s, filled_s - served_s),
        wrong_bindings=max(0, len(times_s) - LOWERED_LIMIT),
    )
