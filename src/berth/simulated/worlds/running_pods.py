"""Lazy loading of running pods that affect a simulation only by occupying their node.

Most pods of a large cluster are of this kind. To list jobs or to explain a pending pod, only the scheduler's cache
needs them. So every source decodes them straight into the `Pod` struct, and `LazyPodCache` builds and stores a pod's
manifest only on demand.

A reader produces a list of `SourceItem`s in the order of its source. `split` divides that list into the `objects` and
the `running` of a `Snapshot`, and `in_source_order` restores it.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import NamedTuple

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.api.topology import LEVEL_ANNOTATION, SEGMENT_LEVEL_ANNOTATION
from berth.simulated.worlds.quick_checks import is_well_formed


class RunningPod(NamedTuple):
    """A pod, and the function that builds its manifest.

    *after* is the UID of the last pod before it that `split` has left among the objects.
    """

    pod: Pod
    manifest: Callable[[], JsonObject]
    after: str = ""


type SourceItem = JsonObject | RunningPod


def can_load_lazily(pod: Pod) -> bool:
    """Return True for an exported, running, non-terminating pod without claims or a `schedulingGroup`.

    No simulated controller has to act on such a pod at the start, and the simulated API server would not reject it.
    """
    spec = pod.spec
    meta = pod.metadata
    has_claims = spec.resource_claims or any(
        volume.persistent_volume_claim or volume.ephemeral for volume in spec.volumes
    )
    is_running = pod.status.phase == "Running" and spec.node_name and not meta.deletion_timestamp
    is_exported = meta.uid and meta.namespace and meta.name
    return bool(is_running and is_exported) and not (has_claims or spec.scheduling_group) and is_well_formed(pod)


def as_manifest(item: SourceItem) -> JsonObject:
    return item if isinstance(item, dict) else item.manifest()


def split(items: Sequence[SourceItem]) -> tuple[list[JsonObject], list[RunningPod]]:
    """Return the objects, and the pods that stay lazy.

    The first pod with each of the `_traits` becomes an object. So code that looks among the objects for schedulers,
    priority classes or missing nodes finds all of them.
    """
    nodes = (each for each in items if isinstance(each, dict) and each["kind"] == "Node")
    seen: set[Hashable] = {("node", each["metadata"].get("name")) for each in nodes}
    objects = []
    running = []
    after = ""
    for item in items:
        if not isinstance(item, dict):
            if seen.issuperset(traits := _traits(item.pod)):
                running.append(RunningPod(item.pod, item.manifest, after))
                continue
            seen.update(traits)
        objects.append(obj := as_manifest(item))
        if obj["kind"] == "Pod":
            after = obj["metadata"].get("uid") or after
    return objects, running


def _traits(pod: Pod) -> tuple[Hashable, ...]:
    meta = pod.metadata
    spec = pod.spec
    owners = [(each.kind, each.uid) if each.kind == "DaemonSet" else each.kind for each in meta.owner_references]
    levels = meta.annotations.get(LEVEL_ANNOTATION), meta.annotations.get(SEGMENT_LEVEL_ANNOTATION)
    keys = *meta.annotations, *meta.labels
    return (
        ("node", spec.node_name),
        ("namespace", meta.namespace),
        (spec.scheduler_name, spec.priority, spec.priority_class_name, levels, *owners, *keys),
    )


def in_source_order(objects: Iterable[JsonObject], running: Iterable[RunningPod]) -> Iterator[SourceItem]:
    """Undo `split`. The order of a node's pods breaks ties, for example between victims."""
    following: dict[str, list[RunningPod]] = {}
    for each in running:
        following.setdefault(each.after, []).append(each)
    for obj in objects:
        yield obj
        if following and obj["kind"] == "Pod":
            yield from following.pop(obj["metadata"].get("uid") or "", ())
    for rest in following.values():  # their predecessor was filtered out
        yield from rest
