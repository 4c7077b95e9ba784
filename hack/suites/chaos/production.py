"""The chaos suites on an API server as production has it: with few seats, a slow webhook and a load balancer.

Berth runs with the chart's account, configuration and FlowSchema, outside kube-system. Each suite has its own control
plane, because priority and fairness lends seats according to past demand. The goals are durations, so CI runs none.
"""

import itertools
import re
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

import yaml
from e2e import helm
from e2e.controlplane import build
from hack.suites.chaos.network import LONGEST_WAIT_S
from hack.suites.chaos.oracle import Oracle
from hack.suites.chaos.promptness import seconds_until
from hack.suites.chaos.stage import GRACE_S, LIVE_WITHIN_S, Figures
from testkit.live.deployed import Deployed
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import POLL_S, Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.servers.redundant_plane import RedundantPlane
from testkit.servers.scheduler import LEADING, SchedulerProcess
from testkit.servers.tcp_proxy import TcpProxy
from testkit.servers.tls_proxy import TlsProxy
from testkit.servers.webhook import HoldingWebhook, names

from berth.api.json_objects import JsonObject
from berth.simulated.sandbox.kubeconfig import write_kubeconfig

CHECKOUT = Path(__file__).parents[3]
NAME = "berth"  # of the release, and so of its namespace, account, lease and profile
LEASE = f"/apis/coordination.k8s.io/v1/namespaces/{NAME}/leases/{NAME}"
SEATS = ("--max-requests-inflight=100", "--max-mutating-requests-inflight=50")  # 150, as in a small managed cluster
HANGS_S = 10.0  # the default timeout of a webhook
BACKLOG = 400  # pods; enough to keep the seats taken to the end
OBSERVED_S = 30.0  # two durations of the lease
LATE_S = 4.0  # between two renewals; twice their period
IDLE_S = 2.5  # short, to save time, but above the period of renewals, as with any real proxy
CUT_EVERY_S = 4.0  # so that each cut finds all watches idle
CUTS_PER_POD = 5  # a backoff would grow to several seconds
BOUND_WITHIN_S = 1.0  # a few times what kube-scheduler takes
FROZEN_LIMIT_S = 150.0  # of the observation; longer than any timeout of a request or a watch
_WARNING = re.compile(r"^[WE]\d{4} .*", re.MULTILINE)


class Production(NamedTuple):
    """A cluster with nodes and the chart's objects, and a scheduler that has not been started."""

    scene: Scene
    scheduler: SchedulerProcess
    proxy: TcpProxy
    webhook: HoldingWebhook
    plane: ControlPlane
    ingress: TlsProxy  # before *proxy*; only `idle_streams_cut` connects to it


def webhook_hangs(production: Production) -> Figures:
    """A webhook holds each binding of a backlog. The leader has to renew its lease in time."""
    scene, scheduler, _, webhook, *_ = production
    scene.create(*(a_pod(name, schedulerName=NAME) for name in names("slow", BACKLOG)))
    scheduler.start().wait_log(LEADING)
    gaps_s = _renewal_gaps_s(scene)
    late = sum(gap_s > LATE_S for gap_s in gaps_s)
    what = f"a webhook on bindings hangs for {HANGS_S:g} s, outside kube-system"
    return Figures(
        pods=BACKLOG,
        bindings=0,
        faults=webhook.most_held,
        recovered_s=0.0,
        violations=[f"the lease was not renewed for {max(gaps_s):.1f} s"] if late else [],
        took={"longest time between renewals": max(gaps_s)},
        counted={f"{what}: late renewals (goal none)": late},
    )


def idle_streams_cut(production: Production) -> Figures:
    """A proxy keeps cutting the watches of a quiet cluster. A new pod has to be bound at once, with no warning."""
    scene, scheduler, *_ = production
    start_of_log = scheduler.start().wait_log(LEADING).log_text()
    cuts = 0
    waits_s = []
    for name in ("first", "second"):
        for _ in range(CUTS_PER_POD):
            time.sleep(CUT_EVERY_S)
            cuts += production.ingress.cut_idle_streams(IDLE_S)
        scene.create(a_pod(name, schedulerName=NAME))
        waits_s.append(seconds_until(lambda: not scene.pending()))
    warnings = _WARNING.findall(scheduler.log_text().removeprefix(start_of_log))
    slow = [f"a pod waited for {wait_s:.1f} s" for wait_s in waits_s if wait_s > BOUND_WITHIN_S]
    what = "a pod is created just after idle streams were cut"
    return Figures(
        pods=len(waits_s),
        bindings=0,
        faults=cuts,
        recovered_s=0.0,
        violations=[*slow, *warnings[:1]],
        took={f"{what}: longest wait (goal {BOUND_WITHIN_S:g} s)": max(waits_s)},
        counted={"warnings (goal none)": len(warnings)},
    )


def all_connections_freeze(production: Production) -> Figures:
    """The API server behind all connections hangs, and new connections reach another. A pod has to be bound soon."""
    scene, scheduler, proxy, *_ = production
    scheduler.start().wait_log(LEADING)
    _bind_a_first_pod(scene)
    frozen = proxy.freeze_all()
    scene.create(a_pod("after", schedulerName=NAME))
    wait_s = seconds_until(lambda: not scene.pending(), FROZEN_LIMIT_S)
    what = "all connections freeze: time to the next binding"
    violations = [f"{what}: {wait_s:.1f} s"] if wait_s > LONGEST_WAIT_S else []
    if not any("connection" in line for line in _WARNING.findall(scheduler.log_text())):
        violations.append("no warning names the connection")
    took = {f"{what} (goal {LONGEST_WAIT_S:g} s)": wait_s}
    return Figures(pods=2, bindings=0, faults=frozen, recovered_s=0.0, violations=violations, took=took)


def etcd_member_stops(production: Production) -> Figures:
    """The API server behind all connections loses its etcd. New pods have to be bound soon, also with new devices."""
    scene, scheduler, proxy, _, plane, _ = production
    assert isinstance(plane, RedundantPlane)
    proxy.lead_to(plane.weak_server)
    scheduler.start().wait_log(LEADING)
    _bind_a_first_pod(scene)
    plane.kill_weak_member()
    stopped_s = time.monotonic()
    scene.create(a_pod("plain", schedulerName=NAME), a_pod_with("with-devices", "claim", schedulerName=NAME))
    scene.create(a_device_class(), a_slice("node-0", "gpu-0"), a_device_claim("claim"))
    plane.wait_until_weak_server_is_unready()
    proxy.lead_to(plane.server)
    took = {}
    for what, name in (("the binding of a plain pod", "plain"), ("that of a pod with new devices", "with-devices")):
        seconds_until(lambda name=name: name not in scene.pending(), FROZEN_LIMIT_S)
        took[f"a member of etcd stops: time to {what}"] = time.monotonic() - stopped_s
    violations = [f"{what}: {took_s:.1f} s" for what, took_s in took.items() if took_s > LONGEST_WAIT_S]
    took = {f"{what} (goal {LONGEST_WAIT_S:g} s)": took_s for what, took_s in took.items()}
    return Figures(pods=3, bindings=0, faults=1, recovered_s=0.0, violations=violations, took=took)


def _bind_a_first_pod(scene: Scene) -> None:
    scene.create(a_pod("before", schedulerName=NAME))
    seconds_until(lambda: not scene.pending())
    time.sleep(0.5)  # for the answer to its binding


PRODUCTION_SUITES: Mapping[str, Callable[[Production], Figures]] = {
    suite.__name__: suite for suite in (webhook_hangs, idle_streams_cut, all_connections_freeze, etcd_member_stops)
}


def run_production_suite(name: str, kubernetes: str, folder: Path, release: Path) -> Figures:
    """Run one suite with the program and the chart of the folder *release*, and add the oracle's findings."""
    assets = build.find(kubernetes)
    if assets is None:
        sys.exit(f"no control plane for Kubernetes {kubernetes}: run `make envtest K8S={kubernetes}` first")
    suite = PRODUCTION_SUITES[name]
    with (
        RedundantPlane(assets) if suite is etcd_member_stops else ControlPlane(assets, apiserver_flags=SEATS) as plane,
        TcpProxy(plane.server) as proxy,
        TlsProxy(proxy.url, http2=True) as ingress,
        HoldingWebhook("CREATE", "pods/binding", HANGS_S) as webhook,
        Oracle(plane.client(), GRACE_S) as oracle,
    ):
        cluster = RealCluster(plane)
        scene = Scene(cluster, folder)
        scene.create(webhook.configuration(), *map(a_node, names("node", 10)))
        config = _install(plane, release / "charts" / "berth")
        kubeconfig = folder / "berth.kubeconfig"
        token = Deployed(cluster, folder).token(NAME, NAME)
        if suite is idle_streams_cut:
            ingress.kubeconfig(kubeconfig, token)
        else:
            write_kubeconfig(kubeconfig, proxy.url, token=token, ca_pem=plane.ca_file.read_bytes())
        config.setdefault("clientConnection", {})["kubeconfig"] = str(kubeconfig)
        program = str(release / ".venv" / "bin" / "berth")
        scheduler = SchedulerProcess(folder, "--secure-port=0", config=config, command=[program])
        try:
            figures = suite(Production(scene, scheduler, proxy, webhook, plane, ingress))
            webhook.release()
            return _judged(figures, scene, scheduler, oracle)
        finally:
            scheduler.kill()


def _install(plane: ControlPlane, chart: Path) -> JsonObject:
    """Create the chart's objects, with the FlowSchema if it offers one, and return the scheduler's configuration."""
    values = yaml.safe_load((chart / "values.yaml").read_text(encoding="utf-8"))
    flags = ["--set=flowSchema.enabled=true"] if "flowSchema" in values else []
    rendered = helm.render(chart, NAME, NAME, "--no-hooks", *flags)
    plane.client().create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAME}})
    access = [f"--kubeconfig={plane.admin_kubeconfig}", f"--cache-dir={plane.folder / 'cache'}"]
    command = [str(plane.assets / "kubectl"), *access, "create", "--validate=false", "--filename=-"]
    subprocess.run(command, input=rendered, text=True, stdout=subprocess.DEVNULL, check=True)
    maps = plane.client().items(f"/api/v1/namespaces/{NAME}/configmaps")
    (text,) = [text for config_map in maps if (text := config_map.get("data", {}).get("config.yaml"))]
    return dict(yaml.safe_load(text))


def _renewal_gaps_s(scene: Scene) -> list[float]:
    """Observe the lease, and return the times for which it stayed the same. The administrator needs no seat."""
    first_seen_s: dict[str, float] = {}
    until_s = time.monotonic() + OBSERVED_S
    while time.monotonic() < until_s:
        first_seen_s.setdefault(scene.api.get(LEASE)["spec"]["renewTime"], time.monotonic())
        time.sleep(POLL_S)
    return [later_s - earlier_s for earlier_s, later_s in itertools.pairwise([*first_seen_s.values(), until_s])]


def _judged(figures: Figures, scene: Scene, scheduler: SchedulerProcess, oracle: Oracle) -> Figures:
    """Wait for the remaining bindings, and complete *figures* with the checks that all suites share."""
    violations = [*figures.violations] if figures.faults else ["the fault did not happen"]
    try:
        took_s = seconds_until(lambda: not (scheduler.is_running and scene.pending()), LIVE_WITHIN_S)
    except TimeoutError:
        took_s = LIVE_WITHIN_S
        violations.append(f"pods still wait {took_s:g} s after the last fault")
    if not scheduler.is_running:
        violations.append(f"the leader exited: {scheduler.log_text().splitlines()[-1]}")
    oracle.settle()
    oracle.judge.wait_no_longer(float("inf"))
    return figures._replace(
        bindings=oracle.judge.bindings, recovered_s=took_s, violations=[*violations, *oracle.violations]
    )
