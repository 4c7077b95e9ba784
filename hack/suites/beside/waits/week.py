"""The events of an ordinary week in about a minute, on nearly full nodes, with Kubernetes' real controllers."""

import time
from collections.abc import Iterator

from hack.suites.beside.waits.arena import Arena
from hack.suites.beside.waits.kubelets import ending_after
from hack.suites.beside.waits.objects import FOREIGN, HIGH, LOW, OWN, ZONE, Pool, a_workload, zone_of
from hack.suites.beside.waits.results import Observation, always_fitting
from testkit.live.background import DelayedCalls, Watch
from testkit.live.manifests import REQUIRED, a_pod, required_node_affinity
from testkit.live.volume_claims import CLAIMS, SELECTED_NODE, a_claim, a_class, a_pod_with, a_volume
from testkit.servers.scheduler import SHORT_LEASE

from berth.api.json_objects import JsonObject

_FIRST_NODES = Pool("first", 6, 5)
_LATER_NODES = Pool("later", 4, 5)
_DISKS = "zonal"
_PROVISIONING_S = 2.0  # as a quick cloud disk
_QUIET_S = 1.5  # longer than a pod needs to stop, so that a rollout has no such pause
_STEP_LIMIT_S = 30.0
_WEB = f"{OWN}web", f"{FOREIGN}web"
_DATABASES = f"{OWN}db", f"{FOREIGN}db"


def week(arena: Arena) -> Observation:
    """Both sides roll out, scale up, preempt, get new nodes, are drained and run Jobs. kube-scheduler's leader dies."""
    arena.add(_FIRST_NODES)
    arena.start_controllers()
    _provision_disks(arena)
    election = {"leaderElect": True, **SHORT_LEASE}
    leader = arena.start_schedulers(leaderElection=election)
    arena.start_kube_scheduler("standby", leaderElection=election)
    sides = {OWN: arena.ours, FOREIGN: {}}
    web = [f"deployment/{name}" for name in _WEB]

    arena.create([a_class(_DISKS), a_workload("DaemonSet", a_pod(f"{FOREIGN}agent", cpu="250m")), *_stuck_pods()])
    arena.create(each for prefix, side in sides.items() for each in _services(prefix, side))
    _rest(arena, OWN, FOREIGN)

    arena.kubectl("rollout", "restart", *web, *(f"statefulset/{name}" for name in _DATABASES))
    _rest(arena, *_WEB, *_DATABASES)

    arena.kubectl("scale", "--replicas=9", *web)  # only by preempting the fillers of both sides
    _rest(arena, *_WEB)

    arena.kubectl("scale", "--replicas=12", *web)  # only with new nodes
    _rest(arena)
    arena.add(_LATER_NODES)
    _rest(arena, OWN, FOREIGN)

    drained = _FIRST_NODES.node_names()[0], _LATER_NODES.node_names()[1]
    arena.kubectl("drain", *drained, "--ignore-daemonsets", f"--timeout={2 * _STEP_LIMIT_S:g}s")
    arena.kubectl("uncordon", *drained)
    _rest(arena, OWN, FOREIGN)

    for prefix, side in sides.items():
        pod = ending_after(2, a_pod(f"{prefix}job", cpu="1", **side))
        arena.create([a_workload("Job", pod, parallelism=5, completions=12, backoffLimit=1000)])
    _rest(arena, OWN, FOREIGN)

    leader.kill()
    arena.kubectl("rollout", "restart", *web)
    _rest(arena, OWN, FOREIGN)

    # A database's pod waits for its disk, whoever schedules it.
    measured = [each for each in always_fitting(arena.lives(OWN)) if not each.name.startswith(_DATABASES)]
    shortfall = "" if arena.kubelets.evicted else "the nodes were not full: no pod was preempted"
    remark = f"of {len(arena.lives(OWN, FOREIGN))} pods, {len(arena.pending(OWN, FOREIGN))} still pending"
    return Observation(measured, shortfall=shortfall, remark=remark)


def _services(prefix: str, side: JsonObject) -> Iterator[JsonObject]:
    database = a_pod(f"{prefix}db", cpu="1", **side, **HIGH)
    claims = [{"metadata": {"name": "data"}, "spec": a_claim("data", _DISKS)["spec"]}]
    yield a_workload("StatefulSet", database, replicas=2, podManagementPolicy="Parallel", volumeClaimTemplates=claims)
    yield a_workload("Deployment", a_pod(f"{prefix}web", cpu="1", **side), replicas=6)
    yield a_workload("Deployment", a_pod(f"{prefix}filler", cpu="1", **side, **LOW), replicas=3)
    yield a_workload("CronJob", ending_after(3, a_pod(f"{prefix}cron", cpu="500m", **side)), parallelism=2)


def _stuck_pods() -> list[JsonObject]:
    """Return foreign pods that are never bound, as every cluster has some."""
    return [
        a_pod("stuck-too-large", cpu="64"),
        a_pod_with("stuck-without-claim", "missing", cpu="1"),
        a_pod("stuck-without-node", cpu="1", nodeSelector={"pool": "removed"}),
        a_pod("stuck-gated", cpu="1", schedulingGates=[{"name": "example.com/never"}]),
        a_pod("stuck-without-scheduler", cpu="1", schedulerName="removed"),
    ]


def _rest(arena: Arena, *prefixes: str) -> None:
    """Wait until no pod with one of the *prefixes* is pending, and the controllers have ceased to create pods."""
    start_s = time.monotonic()

    def is_at_rest() -> bool:
        last_s = max(start_s, *(each.bound_s or each.created_s for each in arena.kubelets.all_lives))
        return not arena.pending(*prefixes) and time.monotonic() > last_s + _QUIET_S

    arena.give_time(is_at_rest, _STEP_LIMIT_S)


def _provision_disks(arena: Arena) -> None:
    """Until the play ends, give each claim a disk in the zone of its selected node."""
    api = arena.scene.api
    calls = arena.stack.enter_context(DelayedCalls())
    provisioned = set()

    def follow(claim: JsonObject, _is_gone: bool) -> None:
        meta = claim["metadata"]
        node = meta.get("annotations", {}).get(SELECTED_NODE)
        if node and meta["uid"] not in provisioned:
            provisioned.add(meta["uid"])
            reference = {key: meta[key] for key in ("namespace", "name", "uid")}
            zone = {"required": required_node_affinity(ZONE, zone_of(node))["nodeAffinity"][REQUIRED]}
            volume = a_volume(meta["name"], _DISKS, node, claimRef=reference, nodeAffinity=zone)
            calls.after(_PROVISIONING_S, api.create, volume)

    arena.stack.enter_context(Watch(api, CLAIMS, follow))
