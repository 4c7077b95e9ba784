"""The scenes of isolation, in which a fault must delay only the pods that it concerns."""

from collections.abc import Callable, Mapping
from functools import partial

from hack.suites.chaos.hanging_writes import HangingWrites
from hack.suites.chaos.lagging_watch import LaggingWatch
from hack.suites.chaos.network_plays import install_queues
from hack.suites.chaos.network_scenes import Goal, NetworkScene, Row
from hack.suites.chaos.network_site import Setup, Site
from hack.suites.chaos.unreadable_kinds import DamagedObject, UnconvertedQueues, UnconvertedWorkloads, install_workloads
from hack.suites.chaos.unreadable_play import Unreadable
from hack.suites.chaos.wait_ledger import Isolation
from testkit.live.kueue import KUEUE_PROFILE
from testkit.live.quotas import quota_profile
from testkit.servers.throttling_proxy import ThrottlingProxy

_INSTALLED = Setup(in_kube_system=True, connection={"qps": 1000, "burst": 1000})  # as with the chart's defaults
_KUEUE = _INSTALLED._replace(profile=KUEUE_PROFILE, fill=install_workloads)
_QUEUES = _INSTALLED._replace(profile=quota_profile("VolcanoGangs", queuesFrom="Volcano"), fill=install_queues)
_THROTTLED = _INSTALLED._replace(ingress=ThrottlingProxy)


def _scene(title: str, play: Callable[[Site], Mapping[str, Isolation]], setup: Setup = _INSTALLED) -> NetworkScene:
    at_start = isinstance(play, Unreadable) and play.at_start
    return NetworkScene(setup, [Row(title, play, Goal.ISOLATED_AT_START if at_start else Goal.ISOLATED)])


ISOLATION_SCENES = {
    "hanging_status": _scene("Status writes hang in other namespaces", HangingWrites("status", pods=500)),
    "hanging_bindings": _scene("Bindings hang in other namespaces", HangingWrites("binding", pods=400)),
    "damaged_service": _scene("A Service is unreadable", Unreadable(partial(DamagedObject, "Service"))),
    "damaged_replica_set": _scene("A ReplicaSet is unreadable", Unreadable(partial(DamagedObject, "ReplicaSet"))),
    "start_without_workloads": _scene(
        "Kueue's Workloads are unreadable at the start", Unreadable(UnconvertedWorkloads, at_start=True), _KUEUE
    ),
    "start_without_queues": _scene(
        "Queues are unreadable at the start", Unreadable(UnconvertedQueues, at_start=True), _QUEUES
    ),
    "unreadable_queues": _scene("Queues become unreadable", Unreadable(UnconvertedQueues), _QUEUES),
    "lagging_pods": _scene("The scheduler lags behind its watch of pods", LaggingWatch("pods"), _THROTTLED),
    "lagging_nodes": NetworkScene(
        _THROTTLED, [Row("The same, with its watch of nodes", LaggingWatch("nodes"), Goal.AS_KUBE_SCHEDULER)]
    ),
}
