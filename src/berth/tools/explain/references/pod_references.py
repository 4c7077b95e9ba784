"""Finds the names that a pending pod refers to and that block it if they are missing, with one function per kind."""

import math
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final, NamedTuple

from berth.api.dra import DeviceRequest
from berth.api.node_selectors import NAME_FIELD, Term, compile_node_selector
from berth.api.pod import Pod
from berth.api.requests import DEVICE_CLASS_PREFIX, is_extended
from berth.api.selectors import IN
from berth.api.storage import PROVISIONED_BY, PersistentVolume, PersistentVolumeClaim
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pod_deadlines import seconds_of
from berth.core.cluster.stores.kinds import DEVICE_CLASS
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.table.volumes import claims_of
from berth.core.dry_runs import DryRunScheduler
from berth.core.plugins.dynamic_resources.claims import claim_names, generated_names
from berth.core.plugins.helpers.storage import owns
from berth.core.plugins.node_resources.shortages import INSUFFICIENT
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.document import Because
from berth.tools.explain.facts.claim_facts import has_static_volumes, unsuitable_volume
from berth.tools.explain.facts.scheduler_name_policy import reachable_profiles
from berth.tools.explain.formatting import HOSTNAME, Viewer, listed, names_one_node
from berth.tools.explain.references.known_objects import KnownObjects
from berth.tools.explain.references.resource_providers import provider_text

_MOST_READ: Final = 32  # references of one kind, terms of a selector, or their values; a pod may have thousands
_MOST_PODS_READ: Final = 5000  # scheduling pauses during the scan

_TOGETHER_S: Final = 600.0  # between two manifests that a person applies for one workload
_ON_UNUSED_VOLUME: Final = (
    "create the PersistentVolume again with the name of an existing node; "
    "but if its data is on the disk of the missing node, bring that node back"
)


class Lookup(NamedTuple):
    """A pending pod, its diagnosis so far (*found*), and the places in which its names are looked up."""

    dry_runs: DryRunScheduler
    pod: Pod
    found: Diagnosis
    viewer: Viewer
    objects: KnownObjects

    @property
    def cluster(self) -> ClusterView:
        return self.dry_runs.cluster


class Reference(NamedTuple):
    """A name that a pod refers to, directly or through another object.

    Attributes:
        subject: the start of the cause, such as ``its claim "data"``. The words "does not exist" follow it.
        because: the cause in machine-readable form.
        more: a detail for the evidence.
        advice: replaces the usual advice for this kind of name.
    """

    name: str
    subject: str
    because: Because
    more: str = ""
    advice: str = ""


def named_claims(lookup: Lookup) -> Iterator[Reference]:
    return (_claim(use.name) for use in claims_of(lookup.pod, lookup.pod.spec.volumes) if not use.is_ephemeral)


def ephemeral_claims(lookup: Lookup) -> Iterator[Reference]:
    return (_claim(use.name) for use in claims_of(lookup.pod, lookup.pod.spec.volumes) if use.is_ephemeral)


def device_claims(lookup: Lookup) -> Iterator[Reference]:
    return map(_claim, filter(None, claim_names(lookup.pod).values()))


def _claim(name: str) -> Reference:
    return Reference(name, f'its claim "{name}"', Because("claim", subject=name))


def claim_templates(lookup: Lookup) -> Iterator[Reference]:
    """Yield the templates from which the pod has yet to get a claim."""
    generated = generated_names(lookup.pod)
    for entry in lookup.pod.spec.resource_claims:
        if (name := entry.resource_claim_template_name) and entry.name not in generated:
            yield Reference(name, f'its ResourceClaimTemplate "{name}"', Because("claim", subject=entry.name))


def named_volumes(lookup: Lookup) -> Iterator[Reference]:
    for claim in _volume_claims(lookup):
        if volume := claim.spec.volume_name:
            subject = f'its claim "{claim.metadata.name}" names the volume {volume}, which'
            yield Reference(volume, subject, Because("claim", subject=claim.metadata.name))


def storage_classes(lookup: Lookup) -> Iterator[Reference]:
    """Yield the classes of the pod's unbound claims. A class that a static volume has needs no StorageClass object."""
    for claim in _volume_claims(lookup):
        name = claim.class_name
        if name and not claim.spec.volume_name and not has_static_volumes(lookup.cluster, name):
            subject = f'its claim "{claim.metadata.name}" is not bound, and its StorageClass "{name}"'
            unsuitable = unsuitable_volume(lookup.cluster, claim, lookup.viewer)
            yield Reference(name, subject, Because("claim", subject=claim.metadata.name), unsuitable)


def _volume_claims(lookup: Lookup) -> Iterator[PersistentVolumeClaim]:
    """Yield the pod's claims, except those that it could not use even if they were bound."""
    pod = lookup.pod
    for use in islice(claims_of(pod, pod.spec.volumes), _MOST_READ):
        claim = lookup.cluster.assumed_claims.get(use.name, pod.metadata.namespace)
        if claim and not claim.metadata.deletion_timestamp and (owns(pod, claim) or not use.is_ephemeral):
            yield claim


def device_classes(lookup: Lookup) -> Iterator[Reference]:
    """Yield the classes of the pod's unallocated claims, and those that it requests as extended resources."""
    pod = lookup.pod
    for name in islice(filter(None, claim_names(pod).values()), _MOST_READ):
        claim = lookup.cluster.device_claims.get(name, pod.metadata.namespace)
        if not claim or claim.status.allocation:
            continue
        for request in claim.spec.devices.requests:
            more = "every class in firstAvailable must exist, even if another has devices"
            for each in _classes_of(request):
                subject = f'its claim "{name}" needs the DeviceClass "{each}", which'
                yield Reference(each, subject, Because("claim", subject=name), more if request.first_available else "")
    for resource in (each for each in _lacking_resources(lookup) if each.startswith(DEVICE_CLASS_PREFIX)):
        name = resource.removeprefix(DEVICE_CLASS_PREFIX)
        yield Reference(name, f'it requests devices of the DeviceClass "{name}", which', Because("devices"))


def _classes_of(request: DeviceRequest) -> list[str]:
    alternatives = [each.device_class_name for each in request.first_available]
    return alternatives or ([request.exactly.device_class_name] if request.exactly else [])


def pinned_hosts(lookup: Lookup) -> Iterator[Reference]:
    """Yield a host to which the pod is pinned, if none of the hosts that it allows exists."""
    table = lookup.cluster.table
    required = lookup.cluster.info(lookup.pod).required_node_affinity
    names = _lost_hosts(table, required.selector.terms) if required.selector else []
    selected = dict(required.labels).get(HOSTNAME)
    if selected and not _has_label(table, HOSTNAME, selected):
        names = [selected]
    if names:
        text = listed(names, "or")
        subject = f"it may only run on {text}, {'which' if len(names) == 1 else 'and such a node'}"
        more = ""
        if table.row_of(names[0]) is not None:
            subject = f"it selects the label {HOSTNAME}={text}, which"
            more = f"the node {names[0]} has another value in that label" if lookup.viewer.sees_nodes else ""
        yield Reference(names[0], subject, Because("pinned", subject=text), more)


def volume_hosts(lookup: Lookup) -> Iterator[Reference]:
    """Yield the host of each volume that no existing node can reach. The name is empty if the user may not see it."""
    viewer = lookup.viewer
    volumes = (lookup.cluster.assumed_volumes.get(claim.spec.volume_name) for claim in _volume_claims(lookup))
    for volume in filter(None, volumes):
        if hosts := lost_hosts_of(lookup.cluster.table, volume):
            name = volume.metadata.name
            its_volume = f"its volume {name}" if viewer.sees_volume(name) else "its volume"
            place = f"the node {listed(hosts, 'or')}, which" if viewer.sees_nodes else "a node that"
            because = Because("volume", subject=name)
            advice = _ON_UNUSED_VOLUME if viewer.sees_nodes and _is_written_with(volume, lookup.pod) else ""
            yield Reference(
                hosts[0] if viewer.sees_nodes else "", f"{its_volume} is on {place}", because, advice=advice
            )


def _is_written_with(volume: PersistentVolume, pod: Pod) -> bool:
    """Return True if a person created the volume at about the same time as the pod, so that it has no data yet."""
    apart_s = seconds_of(pod.metadata.creation_timestamp, math.inf) - seconds_of(
        volume.metadata.creation_timestamp, 0.0
    )
    return PROVISIONED_BY not in volume.metadata.annotations and abs(apart_s) < _TOGETHER_S


def lost_hosts_of(table: NodeTable, volume: PersistentVolume) -> list[str]:
    """Return the hosts to which a volume is tied, if none of them is in the cluster, or else an empty list."""
    required = volume.spec.node_affinity.required if volume.spec.node_affinity else None
    hosts = _lost_hosts(table, compile_node_selector(required).terms) if required else []
    # A node of that name may only lack the topology label of the volume's CSI driver.
    is_present = any(table.row_of(host) is not None or _has_label(table, HOSTNAME, host) for host in hosts)
    return [] if is_present else hosts


def _lost_hosts(table: NodeTable, terms: tuple[Term, ...]) -> list[str]:
    """Return the hosts that the *terms* of a node selector name, if each term allows only hosts that do not exist."""
    by_term = [next(_lost_hosts_in(table, term), []) for term in terms[:_MOST_READ]]
    are_all_lost = len(terms) <= _MOST_READ and all(by_term)
    return sorted({host for hosts in by_term for host in hosts}) if are_all_lost else []


def _lost_hosts_in(table: NodeTable, term: Term) -> Iterator[list[str]]:
    names = {each.value for each in term.fields[:_MOST_READ] if (each.key, each.operator) == (NAME_FIELD, IN)}
    if len(names) == 1 and table.row_of(min(names)) is None:  # no node could have two names
        yield list(names)
    for rule in term.labels[:_MOST_READ]:
        # If no node has a key such as "host", the key may be the mistake, and the values may be right.
        is_of_hosts = rule.key == HOSTNAME or (names_one_node(rule.key) and "/" in rule.key)
        if is_of_hosts and rule.operator == IN and rule.values.isdisjoint(_label_values(table, rule.key)):
            yield list(rule.values)


def _has_label(table: NodeTable, key: str, value: str) -> bool:
    return value in _label_values(table, key)


def _label_values(table: NodeTable, key: str) -> Iterator[str]:
    column = table.label(key)
    return filter(None, map(column.values.__getitem__, column.codes_of(table.live_rows()).tolist()))


def host_names(lookup: Lookup) -> Iterable[str]:
    table = lookup.cluster.table
    return dict.fromkeys((*_label_values(table, HOSTNAME), *map(table.name, table.live_rows().tolist())))


def extended_resources(lookup: Lookup) -> Iterator[Reference]:
    """Yield the extended resources for whose lack nodes reject the pod, and that no node and no DeviceClass has."""
    lacking = list(filter(is_extended, _lacking_resources(lookup)))
    existing = set(resource_names(lookup)) if lacking else set()
    for name in (each for each in lacking if each not in existing):
        because = Because("too-large", name, lookup.cluster.info(lookup.pod).asked[name], 0)
        yield Reference(name, f"it requests the resource {name}, which", because, provider_text(name))


def _lacking_resources(lookup: Lookup) -> list[str]:
    """Return the resources that some node has too little of. NodeResourcesFit may be configured to ignore others."""
    reasons = {reason for kind in lookup.found.nodes for each in kind.no for reason in each.reasons}
    return [
        name for name in islice(lookup.cluster.info(lookup.pod).asked, _MOST_READ) if INSUFFICIENT + name in reasons
    ]


def resource_names(lookup: Lookup) -> Iterable[str]:
    table = lookup.cluster.table
    names = {name for row in table.live_rows().tolist() for name in table.node(row).status.allocatable}
    of_classes = (each.spec.extended_resource_name for each in lookup.cluster.objects.list(DEVICE_CLASS))
    return sorted(filter(is_extended, names.union(filter(None, of_classes))))


def schedulers(lookup: Lookup) -> Iterator[Reference]:
    """Yield the pod's scheduler, if it has shown no sign of life."""
    because = lookup.found.because
    name = lookup.pod.spec.scheduler_name
    is_silent = because.is_any("no-scheduler", "not-tried") and because.subject == name
    if is_silent and name not in lookup.dry_runs.profiles and name not in scheduler_names(lookup):
        yield Reference(name, "", because)


def scheduler_names(lookup: Lookup) -> Iterable[str]:
    """Return the profiles that the pod can use, and the schedulers of the placed pods that the user may see."""
    pods = (each.info.pod for each in islice(lookup.cluster.placed_pods(), _MOST_PODS_READ))
    namespace = lookup.pod.metadata.namespace
    others = {
        pod.spec.scheduler_name
        for pod in pods
        if pod.spec.scheduler_name not in lookup.dry_runs.profiles
        and (pod.metadata.namespace == namespace or lookup.viewer.sees_namespace(pod.metadata.namespace))
    }
    return [*reachable_profiles(lookup.dry_runs, lookup.pod), *sorted(others)]
