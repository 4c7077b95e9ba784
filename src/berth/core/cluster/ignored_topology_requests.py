"""Detects network topology requests that Berth ignores, so that users can be warned.

These are annotations of other schedulers, and Berth's own annotations if they are misspelled, written as labels, or set
on the wrong object. For example, `berth.dev/topolgy: rack` would silently let a gang spread over several racks.
"""

from collections.abc import Iterator
from difflib import get_close_matches
from functools import lru_cache
from typing import Final

from berth.api.meta import ObjectMeta
from berth.api.owner_groups import OWNER_VERSIONS, minimum_of
from berth.api.pod import Pod
from berth.api.topology import LEVEL_ANNOTATION, READ_ANNOTATIONS, SEGMENT_LEVEL_ANNOTATION
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.jobs.expected_growth import OWNERS

_KUEUE_PREFIX: Final = "kueue.x-k8s.io/"
_VOLCANO_PREFIX: Final = "volcano.sh/"
_EQUIVALENTS: Final = {
    f"{_KUEUE_PREFIX}podset-required-topology": LEVEL_ANNOTATION,
    f"{_KUEUE_PREFIX}podset-slice-required-topology": SEGMENT_LEVEL_ANNOTATION,
    "kai.scheduler/topology-required-placement": LEVEL_ANNOTATION,
    "kai.scheduler/segment-topology-required-placement": SEGMENT_LEVEL_ANNOTATION,
    f"{_VOLCANO_PREFIX}network-topology-highest-tier": LEVEL_ANNOTATION,
}
_MIN_SIMILARITY: Final = 0.85  # matches a key with two wrong letters, but no other Berth annotation
_LONGEST_TYPO: Final = 40  # letters; the comparison is slow for long keys


def ignored_topology_warnings(cluster: ClusterView, pod: Pod) -> Iterator[str]:
    """Yield a warning for each ignored topology annotation or label on a pod, its owners or its PodGroup.

    There is no warning if the request takes effect anyway: Kueue or Volcano's PodGroup enforces it, or the intended
    annotation is also set where Berth reads it.
    """
    meta = pod.metadata
    group = cluster.group_of(pod)
    places = [("the pod", meta, True)]
    for owner in meta.owner_references:
        if (kind := OWNERS.get(owner.kind)) and (found := cluster.objects.get(kind, owner.name, meta.namespace)):
            is_carried_over = group is None and _awaits_group(cluster, owner.kind, found.metadata)
            places += [(f"the {owner.kind} {owner.name}", found.metadata, is_carried_over)]
    if group and group.object:
        places.append((f"the group {group.name}", group.object.metadata, True))
    read = {key for _, each, is_read in places if is_read for key in READ_ANNOTATIONS if key in each.annotations}
    for place, each, is_read in places:
        for noun, key, wanted in _unread_keys(each, is_read=is_read):
            if key.startswith(_KUEUE_PREFIX):
                is_enforced = _is_placed_by_kueue(pod)
            else:  # Volcano's controller copies its annotation into the PodGroup
                is_enforced = key.startswith(_VOLCANO_PREFIX) and bool(group and group.spec.topology.wants_closeness)
            if not is_enforced and wanted not in read:
                advice = f"Berth reads the annotation {wanted} on a PodGroup, or on its pods"
                yield f"The {noun} {key} of {place} has no effect: {advice}"


def _awaits_group(cluster: ClusterView, kind: str, owner: ObjectMeta) -> bool:
    """Return True if `berth operator` will create a PodGroup for *owner*, and copy Berth's annotations to it."""
    return cluster.groups.groups_for_owners and kind in OWNER_VERSIONS and minimum_of(owner) != 1


def _unread_keys(meta: ObjectMeta, *, is_read: bool) -> Iterator[tuple[str, str, str]]:
    """Yield `("annotation" or "label", key, intended annotation)` for each ignored topology key of an object.

    *is_read* says whether correctly spelled annotations take effect on this object.
    """
    for key in meta.annotations:
        if (wanted := _meant_by(key)) and not (is_read and key == wanted):
            yield "annotation", key, wanted
    for key in meta.labels:
        if wanted := _meant_by(key):
            yield "label", key, wanted


@lru_cache(maxsize=4096)  # most pods have the same few keys
def _meant_by(key: str) -> str:
    """Return the Berth topology annotation that a user probably meant by *key*, or an empty string.

    *key* may be that annotation itself, a misspelling of it, or its equivalent in Kueue, KAI or Volcano.
    """
    if key in _EQUIVALENTS:
        return _EQUIVALENTS[key]
    is_near = key.startswith("b") and len(key) <= _LONGEST_TYPO
    return next(iter(get_close_matches(key.lower(), READ_ANNOTATIONS, 1, _MIN_SIMILARITY)), "") if is_near else ""


def _is_placed_by_kueue(pod: Pod) -> bool:
    """Return True if Kueue enforces the pod's topology itself, with a node selector for the level or the hostname."""
    levels = (value for key, value in pod.metadata.annotations.items() if key in _EQUIVALENTS)
    return any(each in (pod.spec.node_selector or ()) for each in ("kubernetes.io/hostname", *levels))
