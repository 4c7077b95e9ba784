"""Checks the workloads whose pods are in no source, so that only the simulated controllers have created them."""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import Snapshot, title_of
from berth.tools.answers.pod_arguments import pod_keys_of, refusals_of, resolved
from berth.tools.answers.pod_names import Named
from berth.tools.explain.document import TRIED_ALONE, MissingPods, Overview
from berth.tools.explain.references.known_objects import KnownObjects
from berth.tools.explain.references.missing_names import missing_class
from berth.tools.explain.workloads.missing_pods import exceeding_quota, rejected_by_admission, rejected_by_quota
from berth.tools.explain.workloads.owner_state import WORKLOADS
from berth.tools.simulate.final_quota_check import is_checked, rejecting_quotas
from berth.tools.sources.skipped_note import without_in_skipped_note


class QuotaRejection(NamedTuple):
    """A workload of which the ResourceQuotas admit no new pod: the keys of these pods, and a cause for each quota."""

    keys: set[str]
    causes: list[MissingPods]


def without_note_on_checked_quotas(snapshot: Snapshot) -> Snapshot:
    """Do not report as skipped the ResourceQuotas against which the named workloads are checked."""
    checked = set(map(title_of, filter(is_checked, snapshot.objects)))
    return without_in_skipped_note(snapshot, lambda each: each.name in checked)


def rejected_workloads(world: SimulatedCluster, names: Sequence[Named]) -> dict[Named, QuotaRejection]:
    """Return the named workloads whose new pods a ResourceQuota would reject, even if each were the only new pod."""
    new = _new_pods_in_quotas(world, names)
    new_uids = {pod.uid for pods in new.values() for pod in pods}
    rejected = {}
    for named, pods in new.items():
        examples = {world.cluster.info(pod).spec_template: pod for pod in pods}.values()
        verdicts = [_rejections(world, [pod], new_uids - {pod.uid}) for pod in examples]
        if all(verdicts):
            causes = [rejected_by_quota(_title(named), *each) for each in verdicts[0]]
            rejected[named] = QuotaRejection({pod.key for pod in pods}, causes)
    return rejected


def quota_excesses(world: SimulatedCluster, names: Sequence[Named], rejected_keys: set[str]) -> Iterator[MissingPods]:
    """Explain each named workload whose new pods add to a sum that exceeds a ResourceQuota.

    With a quota of 10 CPUs, two workloads of 6 CPUs each are both reported, since the order of creation decides which
    one lacks pods. The pods with *rejected_keys* are never created, so they do not count.
    """
    absent_uids = {pod.uid for pod in map(world.pod, rejected_keys) if pod}
    new = _new_pods_in_quotas(world, names)
    rejections = {named: _rejections(world, pods, absent_uids) for named, pods in new.items()}
    for named, found in rejections.items():
        own = {pod.uid for pod in new[named]}
        for rejection in found:
            alike = (each for each in new if rejection in rejections[each])
            others = [_title(each) for each in alike if own.isdisjoint(pod.uid for pod in new[each])]
            yield exceeding_quota(_title(named), *rejection, others)


def missing_classes(world: SimulatedCluster, names: Sequence[Named], objects: KnownObjects) -> dict[str, MissingPods]:
    """Explain, by title, each named workload whose new pods name a missing PriorityClass or RuntimeClass."""
    if not world.not_created:
        return {}
    causes = {}
    for named in names:
        findings = (missing_class(each, objects, is_simulated=True) for each in refusals_of(world, [named]))
        if finding := next(filter(None, findings), None):
            causes[_title(named)] = rejected_by_admission(_title(named), finding)
    return causes


def remove_if_new(world: SimulatedCluster, named: Named, new_keys: set[str]) -> None:
    """Delete a workload from the copy if it has only the pods with *new_keys*, so that they use no resources."""
    if named.kind in WORKLOADS and pod_keys_of(world, [named]) == new_keys and (workload := world.get(*named)):
        world.delete(workload)
        world.reconcile()


def _new_pods_in_quotas(world: SimulatedCluster, names: Sequence[Named]) -> dict[Named, list[Pod]]:
    """Return the new pods of each named workload that has some, and whose namespace has a ResourceQuota."""
    limited = {each["metadata"]["namespace"] for each in world.all("ResourceQuota")}
    keys = {named: sorted(_new_keys(world, [named])) for named in names if named.namespace in limited}
    return {named: list(filter(None, map(world.pod, own))) for named, own in keys.items() if own}


def _rejections(
    world: SimulatedCluster, pods: Sequence[Pod], absent_uids: Collection[str]
) -> list[tuple[JsonObject, str]]:
    other_uids = {each["metadata"]["uid"] for each in world.all("Pod")} - {pod.uid for pod in pods}
    return list(rejecting_quotas(world, other_uids, absent_uids))


def _title(named: Named) -> str:
    return f"{named.kind.partition('.')[0]} {named.namespace}/{named.name}"


def has_untested_replicas(world: SimulatedCluster, names: Sequence[Named], found: Overview) -> bool:
    """Return True if several new pods fit one at a time, so that *found* does not say whether they fit together.

    The members of a gang do not count, because they are always tried together.
    """
    alone = [each for each in found.causes if TRIED_ALONE in each.example.limits and not each.example.group]
    if not alone:
        return False
    new = _new_keys(world, [resolved(world, each) for each in names])
    return any(new.issuperset(each.pods) for each in alone)


def named_manifests(snapshot: Snapshot, world: SimulatedCluster, names: Sequence[Named]) -> Snapshot:
    """Return the manifests of the named workloads, so that remedies treat them like files that are not yet applied."""
    titles = {title_of(workload) for each in names if (workload := world.get(*resolved(world, each)))}
    return Snapshot([each for each in snapshot.objects if title_of(each) in titles], places=snapshot.places)


def _new_keys(world: SimulatedCluster, names: Sequence[Named]) -> set[str]:
    return pod_keys_of(world, names) & {each.pod for each in world.history if each.what == "created"}
