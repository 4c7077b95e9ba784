"""The differences that can be planted in kube-scheduler. `berth shadow` assumes the default profile."""

from typing import NamedTuple

from hack.suites.shadow.workloads import PREFERRED, ZONE, ZONES
from testkit.live.manifests import required_node_affinity

from berth.api.json_objects import JsonObject

NO_FAULT = "none"
STRAY_BINDING = "stray-binding"


class ProfileFault(NamedTuple):
    profile: JsonObject
    culprit: str = ""  # the filter or the scoring strategy that the report must name, however few decisions change
    extender_verb: str = ""
    is_slight: bool = False  # it changes scores no more than stale image counts do, so these counts may hide it


def _weight(plugin: str, weight: int) -> JsonObject:
    return {"plugins": {"score": {"enabled": [{"name": plugin, "weight": weight}]}}}


def _without(plugin: str, point: str = "score") -> JsonObject:
    return {"plugins": {point: {"disabled": [{"name": plugin}]}}}


def _args(plugin: str, **args: object) -> JsonObject:
    return {"pluginConfig": [{"name": plugin, "args": args}]}


def _default_spreading(*constraints: JsonObject) -> JsonObject:
    return _args("PodTopologySpread", defaultingType="List", defaultConstraints=list(constraints))


_HALF_FULL = [{"utilization": 0, "score": 3}, {"utilization": 50, "score": 10}, {"utilization": 100, "score": 0}]
_RATIO = {"type": "RequestedToCapacityRatio", "requestedToCapacityRatio": {"shape": _HALF_FULL}}
_FIRST_ZONE = {"weight": 1, "preference": {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ZONES[:1]}]}}
_TWO_ZONES = required_node_affinity(ZONE, *ZONES[:2])["nodeAffinity"]
FAULTS = {
    NO_FAULT: ProfileFault({}),
    STRAY_BINDING: ProfileFault({}, "NodeAffinity"),
    "fit-weight": ProfileFault(_weight("NodeResourcesFit", 4)),
    "image-weight": ProfileFault(_weight("ImageLocality", 10)),
    "no-image-score": ProfileFault(_without("ImageLocality")),
    "no-balance-score": ProfileFault(_without("NodeResourcesBalancedAllocation"), is_slight=True),
    "no-fit-score": ProfileFault(_without("NodeResourcesFit")),
    "no-scores": ProfileFault(_without("*")),
    "zone-spreading": ProfileFault(
        _default_spreading({"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway"})
    ),
    "no-default-spreading": ProfileFault(_default_spreading()),
    "preferred-zone": ProfileFault(_args("NodeAffinity", addedAffinity={PREFERRED: [_FIRST_ZONE]})),
    "excluded-zone": ProfileFault(_args("NodeAffinity", addedAffinity=_TWO_ZONES)),
    "scoring-extender": ProfileFault({}, extender_verb="prioritize"),
    "filtering-extender": ProfileFault({}, extender_verb="filter"),
    "capacity-ratio": ProfileFault(_args("NodeResourcesFit", scoringStrategy=_RATIO)),
    "most-allocated": ProfileFault(
        _args("NodeResourcesFit", scoringStrategy={"type": "MostAllocated"}), "MostAllocated"
    ),
    "disabled-filter": ProfileFault(_without("TaintToleration", "filter"), "TaintToleration"),
}
