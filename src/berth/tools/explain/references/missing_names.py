"""The kinds of names that a pod refers to, and the answer if one is missing. Start reading at `with_missing_name`.

For example, a claim names the DeviceClass gpu.exmaple.com. The answer says that this class does not exist, that
gpu.example.com does, and that the chart of a DRA driver normally creates it.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.cluster.stores.kinds import (
    DEVICE_CLASS,
    NODE,
    PERSISTENT_VOLUME,
    PERSISTENT_VOLUME_CLAIM,
    RESOURCE_CLAIM,
    STORAGE_CLASS,
)
from berth.core.cluster.stores.objects import Kind
from berth.core.dry_runs import DryRunScheduler
from berth.core.plugins.dynamic_resources.claims import COLLIDED
from berth.tools.explain.diagnosis import Diagnosis, with_finding
from berth.tools.explain.document import Because, Finding
from berth.tools.explain.facts.claim_facts import MISSING
from berth.tools.explain.formatting import Viewer, existing_text
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.last_attempt import advice_on_unseen_wait, last_message
from berth.tools.explain.references import pod_references
from berth.tools.explain.references.known_objects import (
    CLAIM_TEMPLATE,
    PRIORITY_CLASS,
    RUNTIME_CLASS,
    KnownObjects,
    is_read,
)
from berth.tools.explain.references.pod_references import Lookup, Reference
from berth.tools.explain.spelling import nearest_name

# The pod is held back on purpose, is about to start, or has a scheduler whose rules are unknown.
_NOT_RESOLVED: Final[tuple[CauseKind, ...]] = ("gate", "preemption", "other-scheduler")
_MOST_READ: Final = 1000  # references of a pod; scheduling pauses during the scan


class _Wording(NamedTuple):
    """The words for a missing name of one kind.

    Attributes:
        advice: how to provide the object.
        correction: how to use the nearest name instead, which fills the braces. Empty if a near name means nothing.
        creator: who normally creates such an object.
        lists_all: a cluster has few such objects, so the answer lists them if no name is near.
    """

    advice: str
    correction: str = ""
    creator: str = ""
    lists_all: bool = False


class _ObjectRow(NamedTuple):
    """A kind of API object that a pod names. *report* finds a missing name in the message of a real component."""

    kind: Kind[Any]
    references: Callable[[Lookup], Iterator[Reference]]
    wording: _Wording
    report: str = ""
    is_namespaced: bool = False


class _NodeRow(NamedTuple):
    """A kind of name that only nodes have. *missing* yields the names that no node has, and *existing* the others."""

    missing: Callable[[Lookup], Iterator[Reference]]
    existing: Callable[[Lookup], Iterable[str]]
    wording: _Wording


_RENAME: Final = 'correct the name to "{}"'
_OBJECT_ROWS: Final = (
    _ObjectRow(
        PERSISTENT_VOLUME_CLAIM,
        pod_references.named_claims,
        _Wording(
            "create the claim", _RENAME, "a claim normally comes with the chart of its workload, or from a StatefulSet"
        ),
        r'persistentvolumeclaim "([^"]+)" not found',
        is_namespaced=True,
    ),
    _ObjectRow(
        PERSISTENT_VOLUME_CLAIM,
        pod_references.ephemeral_claims,
        _Wording(
            "if this lasts, check the namespace's ResourceQuota for storage, and that kube-controller-manager runs",
            creator="kube-controller-manager creates the claim of an ephemeral volume",
        ),
        is_namespaced=True,
    ),
    _ObjectRow(
        PERSISTENT_VOLUME,
        pod_references.named_volumes,
        _Wording(
            "restore the volume; a new claim would be empty",
            'recreate the claim with volumeName "{}"',
            "an admin normally creates a volume that a claim names, or restores it from a backup",
        ),
        r'persistentvolume "([^"]+)" not found',
    ),
    _ObjectRow(
        STORAGE_CLASS,
        pod_references.storage_classes,
        _Wording(
            "create the StorageClass, or replace the claim",
            'recreate the claim with the StorageClass "{}"',
            "a StorageClass normally comes with the chart of a CSI driver, or from a cluster admin",
            lists_all=True,
        ),
        r'storageclass\.storage\.k8s\.io "([^"]+)" not found',
    ),
    _ObjectRow(
        RESOURCE_CLAIM,
        pod_references.device_claims,
        _Wording(
            "create the ResourceClaim", _RENAME, "a ResourceClaim normally comes with the manifests of its workload"
        ),
        r'could not find ResourceClaim "[^"/]*/([^"]+)"',
        is_namespaced=True,
    ),
    _ObjectRow(
        CLAIM_TEMPLATE,
        pod_references.claim_templates,
        _Wording(
            "create the ResourceClaimTemplate in the pod's namespace",
            _RENAME,
            "such a template normally comes with the manifests of its workload",
            lists_all=True,
        ),
        is_namespaced=True,
    ),
    _ObjectRow(
        DEVICE_CLASS,
        pod_references.device_classes,
        _Wording(
            "have the DRA driver for these devices installed, or this kind of device enabled in its chart",
            'request the DeviceClass "{}"',
            "a DeviceClass normally comes with the chart of its DRA driver",
            lists_all=True,
        ),
        r"device class (\S+) does not exist",
    ),
)
_NODE_ROWS: Final = (
    _NodeRow(
        pod_references.pinned_hosts,
        pod_references.host_names,
        _Wording("name another node", _RENAME, "a node that replaces another often has a new name"),
    ),
    _NodeRow(
        pod_references.volume_hosts,
        pod_references.host_names,
        _Wording(
            "bring that node back if the data is on its disk; "
            "if the name is wrong, create the PersistentVolume again with the name of an existing node",
            'create the PersistentVolume again with the node "{}"',
        ),
    ),
)
_ON_HIDDEN_HOST: Final = "ask a cluster admin to check the node affinity of the PersistentVolume"
_RESOURCE: Final = _Wording("install the device plugin that offers it", _RENAME)
_SCHEDULER: Final = _Wording("have that scheduler started", 'set spec.schedulerName to "{}"')
# Admission rejects a pod that names a missing class, so only the API server's message shows the name.
_ADMITTED_CLASSES: Final = (
    (
        PRIORITY_CLASS,
        r"no PriorityClass with name (\S+)",
        _Wording(
            "have the PriorityClass created, or remove priorityClassName",
            _RENAME,
            "a cluster admin normally creates PriorityClasses",
            lists_all=True,
        ),
    ),
    (
        RUNTIME_CLASS,
        r'RuntimeClass "([^"]+)" not found',
        _Wording(
            "have that runtime and its RuntimeClass installed",
            _RENAME,
            "a RuntimeClass normally comes with its runtime's installer, such as the GPU Operator, or from an admin",
            lists_all=True,
        ),
    ),
)


def with_missing_name(
    found: Diagnosis, dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer, objects: KnownObjects
) -> Diagnosis:
    """Make a name that leads nowhere the cause of a waiting pod. Return the diagnosis *found* if all names resolve."""
    if found.state != "waiting" or found.because.kind in _NOT_RESOLVED:
        return found
    if COLLIDED in last_message(pod) or advice_on_unseen_wait(pod):  # the usual advice would do harm, or be premature
        return found
    lookup = Lookup(dry_runs, pod, found, viewer, objects)
    return next(_diagnoses(lookup), found)


def missing_class(message: str, objects: KnownObjects | None, *, is_simulated: bool = False) -> Finding | None:
    """Explain the API server's *message* that a pod names a missing PriorityClass or RuntimeClass, or return None.

    The message of a simulated server proves nothing if the source lacks that kind.
    """
    for kind, report, wording in _ADMITTED_CLASSES:
        is_known = objects is not None and objects.knows(kind, "")
        if (match := re.search(report, message)) and (is_known or not is_simulated):
            names = objects.names(kind, "") if objects and is_known else ()
            # The classes for system components exist in every cluster, and are no choice for a workload.
            existing = (each for each in names if match[1].startswith("system") or not each.startswith("system-"))
            quote = "" if is_simulated else message
            finding = Finding(f'the {kind.name} "{match[1]}" {MISSING}', wording.advice, quote=quote)
            return _with_hints(finding, match[1], existing, wording)
    return None


def _diagnoses(lookup: Lookup) -> Iterator[Diagnosis]:
    yield from _of_scheduler(lookup)
    for row in _OBJECT_ROWS:
        yield from _of_objects(lookup, row)
    if lookup.objects.knows(NODE, "") and len(lookup.cluster.table):
        yield from _of_hosts(lookup)
        yield from _of_resources(lookup)


def _of_objects(lookup: Lookup, row: _ObjectRow) -> Iterator[Diagnosis]:
    """Yield a diagnosis for each missing object. If the source lacks the kind, only the pod's scheduler can tell."""
    objects = lookup.objects
    namespace = lookup.pod.metadata.namespace if row.is_namespaced else ""
    references = islice(row.references(lookup), _MOST_READ)
    absent = [each for each in references if not objects.has(row.kind, namespace, each.name)]
    if objects.knows(row.kind, namespace):
        for each in absent:
            may_list = row.wording.correction and lookup.viewer.may_list(row.kind, namespace)
            yield _diagnosis(lookup, each, objects.names(row.kind, namespace) if may_list else (), row.wording)
    elif match := row.report and re.search(row.report, last_message(lookup.pod)):
        reported = Reference(match[1], f'its {row.kind.name} "{match[1]}"', Because("claim"))
        if not objects.has(row.kind, namespace, reported.name):
            yield _diagnosis(lookup, next((it for it in absent if it.name == reported.name), reported), (), row.wording)
    elif absent and lookup.found.nodes and is_read(lookup.dry_runs, row.kind):
        # The dry run has taken the unknown object for a missing one.
        advice = f"add the cluster's {row.kind.plural} to the files, and ask again"
        finding = Finding(f"{absent[0].subject} is not in the files", advice, is_settled=True)
        yield with_finding(lookup.found, finding, absent[0].because)


def _of_hosts(lookup: Lookup) -> Iterator[Diagnosis]:
    for row in _NODE_ROWS:
        for each in row.missing(lookup):
            wording = row.wording._replace(advice=each.advice or row.wording.advice)
            wording = wording if each.name else _Wording(_ON_HIDDEN_HOST)
            yield _diagnosis(lookup, each, row.existing(lookup) if lookup.viewer.sees_nodes else (), wording)


def _of_resources(lookup: Lookup) -> Iterator[Diagnosis]:
    """Yield a diagnosis for each resource that no node has.

    An autoscaler may add the first node that has the resource. So another cause stays in front unless a name is near.
    """
    found = lookup.found
    for each in pod_references.extended_resources(lookup):
        existing = pod_references.resource_names(lookup) if lookup.viewer.sees_nodes else ()
        if found.finding and found.because.kind == "too-large" and found.because.resource == each.name:
            finding = replace(found.finding, evidence=(*found.finding.evidence, *filter(None, [each.more])))
            yield with_finding(found, _with_hints(finding, each.name, existing, _RESOURCE))
        elif nearest_name(each.name, existing):
            yield _diagnosis(lookup, each, existing, _RESOURCE)


def _of_scheduler(lookup: Lookup) -> Iterator[Diagnosis]:
    """Yield a diagnosis with the nearest name. An idle scheduler cannot be seen, so the cause keeps its caution."""
    found = lookup.found
    for each in pod_references.schedulers(lookup):
        existing = pod_references.scheduler_names(lookup)
        if found.finding and (found.because.kind == "no-scheduler" or nearest_name(each.name, existing)):
            yield with_finding(found, _with_hints(found.finding, each.name, existing, _SCHEDULER))


def _diagnosis(lookup: Lookup, reference: Reference, existing: Iterable[str], wording: _Wording) -> Diagnosis:
    evidence = tuple(filter(None, [reference.more]))
    finding = Finding(f"{reference.subject} {MISSING}", wording.advice, evidence=evidence, is_lasting=True)
    return with_finding(lookup.found, _with_hints(finding, reference.name, existing, wording), reference.because)


def _with_hints(finding: Finding, name: str, existing: Iterable[str], wording: _Wording) -> Finding:
    """Add the nearest of the *existing* names to a *finding* about a missing *name*, and who normally creates it."""
    names = list(existing)
    finding = replace(finding, evidence=(*finding.evidence, *filter(None, [wording.creator])))
    if near := nearest_name(name, names):
        advice = f"{wording.correction.format(near)} if that is meant; otherwise {wording.advice}"
        return replace(finding, clause=f'{finding.clause} (the nearest name is "{near}")', advice=advice)
    if names and wording.lists_all:
        return replace(finding, clause=f"{finding.clause} ({existing_text(names)})")
    return finding
