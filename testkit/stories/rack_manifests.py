"""`RackManifests`: what a tree of racks adds to the objects of a story."""

from collections.abc import Iterator
from typing import Final

from testkit.stories.shapes import Plan, Role
from testkit.stories.story import Features, Job

from berth.api.json_objects import JsonObject, merge_patch

_LEVELS: Final = ("block", "rack")
_TIERS: Final = {"rack": 1, "block": 2}
_PLACE: Final = "example.com/place"  # the truth for the judge, which Berth does not read
_CABINET: Final = "example.com/cabinet"
_RANK: Final = "batch.kubernetes.io/job-completion-index"
_PARTITION: Final = "volcano.sh/partition-id"
_WORKERS: Final = ("", "worker", "exec")  # the roles that have segments


class RackManifests:
    """In a story without a tree, each method returns its object as it came."""

    def __init__(self, features: Features) -> None:
        self._features = features
        self._places = {f"n{number}": place for number, place in enumerate(features.places) if place}

    @property
    def plugin_args(self) -> JsonObject:
        """The arguments by the name of the plugin. Empty if it is off."""
        args = {} if self._features.hyper_nodes else {"levels": list(_LEVELS)}
        return {"NetworkTopology": args} if self._places else {}

    @property
    def gates(self) -> tuple[str, ...]:
        """The feature gates without which the API server would drop a field of the story."""
        return ("TopologyAwareWorkloadScheduling",) if self._places and self._features.gangs == "built-in" else ()

    def hyper_nodes(self) -> Iterator[JsonObject]:
        """The racks take the three kinds of selector in turn."""
        racks = sorted(set(self._places.values())) if self._features.hyper_nodes else []
        for number, rack in enumerate(racks):
            nodes = [node for node, place in self._places.items() if place == rack]
            selectors = (
                [{"exactMatch": {"name": node}} for node in nodes],
                [{"regexMatch": {"pattern": f"^({'|'.join(nodes)})$"}}],
                [{"labelMatch": {"matchLabels": {_CABINET: _name_of(rack)}}}],
            )
            yield _hyper_node(rack, "rack", "Node", selectors[number % len(selectors)])
        for block in sorted({rack.partition("/")[0] for rack in racks}):
            own = [{"exactMatch": {"name": _name_of(rack)}} for rack in racks if rack.startswith(f"{block}/")]
            yield _hyper_node(block, "block", "HyperNode", own)

    def node(self, node: JsonObject) -> JsonObject:
        place = self._places.get(node["metadata"]["name"])
        if place is None:
            return node
        levels = dict(zip(_LEVELS, place.split("/"), strict=True))
        labels = {_CABINET: _name_of(place)} if self._features.hyper_nodes else levels
        return merge_patch(node, {"metadata": {"labels": labels, "annotations": {_PLACE: place}}})

    def group(self, group: JsonObject, job: Job, plan: Plan) -> JsonObject:
        if not self._places or job.limits_in == "pods":
            return group
        if self._is_in_volcanos_words(job):
            return merge_patch(group, {"spec": _volcano_spec(job, plan)})
        annotations = _annotations(job)
        if job.limits_in == "spec" and self._features.gangs == "built-in" and "berth.dev/topology" in annotations:
            constraints = {"topology": [{"key": annotations.pop("berth.dev/topology")}]}
            group = merge_patch(group, {"spec": {"schedulingConstraints": constraints}})
        return merge_patch(group, {"metadata": {"annotations": annotations}})

    def pod(self, pod: JsonObject, job: Job, role: Role, rank: int) -> JsonObject:
        if not self._places:
            return pod
        labels = {_RANK: str(rank)} if job.has_ranks or job.segment_size else {}
        if job.segment_size and self._is_in_volcanos_words(job) and role.name in _WORKERS:
            labels[_PARTITION] = str(rank // job.segment_size)
        annotations = _annotations(job) if job.limits_in == "pods" else {}
        return merge_patch(pod, {"metadata": {"labels": labels, "annotations": annotations}})

    def _is_in_volcanos_words(self, job: Job) -> bool:
        return job.limits_in == "spec" and self._features.gangs == "volcano"


def _annotations(job: Job) -> dict[str, str]:
    """A soft limit needs none."""
    limit = {"berth.dev/topology": job.within} if job.within and not job.is_soft else {}
    segments = {"berth.dev/segment-size": str(job.segment_size), "berth.dev/segment-topology": job.segment_within}
    return limit | (segments if job.segment_size else {})


def _volcano_spec(job: Job, plan: Plan) -> JsonObject:
    """Jobs of an even size name the tier, and the others give its number."""

    def limit(level: str, mode: str) -> JsonObject:
        tier = {"highestTierAllowed": _TIERS[level]} if job.size % 2 else {"highestTierName": level}
        return {"mode": mode, **tier}

    spec: JsonObject = {"networkTopology": limit(job.within, "soft" if job.is_soft else "hard")} if job.within else {}
    if job.segment_size:
        needed = sum(role.needed for role in plan.roles if role.name in _WORKERS)
        policy = {
            "name": "workers",
            "labelSelector": {"matchLabels": {"job": job.name}},
            "matchLabelKeys": [_PARTITION],
            "subGroupSize": job.segment_size,
            "minSubGroups": needed // job.segment_size,
            "networkTopology": limit(job.segment_within, "hard"),
        }
        spec["subGroupPolicy"] = [policy]
    return spec


def _name_of(place: str) -> str:
    return place.replace("/", "-")


def _hyper_node(place: str, level: str, member_type: str, selectors: list[JsonObject]) -> JsonObject:
    members = [{"type": member_type, "selector": each} for each in selectors]
    return {
        "apiVersion": "topology.volcano.sh/v1alpha1",
        "kind": "HyperNode",
        "metadata": {"name": _name_of(place)},
        "spec": {"tier": _TIERS[level], "tierName": level, "members": members},
    }
