"""Suggests common fixes for unschedulable pods that a simulation cannot verify, such as repairing a failed node."""

import re
import shlex
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from berth.api.pod import Pod
from berth.api.pod_affinity import matches_all
from berth.api.requests import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, is_extended
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.kinds import PERSISTENT_VOLUME, STORAGE_CLASS
from berth.core.plugins.inter_pod_affinity.plugin import REASON_AFFINITY
from berth.core.plugins.node_ports import WantedPorts
from berth.core.plugins.node_resources.shortages import INSUFFICIENT, TOO_MANY_PODS
from berth.tools.explain.batch.device_shortage import WAIT_FOR_JOBS, allocatable_and_free, used_by_jobs
from berth.tools.explain.diagnosis import (
    Diagnosis,
)
from berth.tools.explain.document import Because, UsualFix
from berth.tools.explain.facts.claim_facts import ON_NO_CLASS
from berth.tools.explain.facts.taints import CONTROL_PLANE_TAINTS
from berth.tools.explain.formatting import (
    ON_HOST_NETWORK,
    SEES_ALL,
    counted,
    listed,
    natural,
    resource_text,
    workload_of,
)
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.nodes.daemon_causes import service_of
from berth.tools.explain.nodes.empty_nodes import VOLUME_LIMITS
from berth.tools.explain.nodes.free_resources import FIT, absent_text
from berth.tools.explain.references.resource_providers import setup_advice

_APART: Final = {"NodePorts", "InterPodAffinity"}  # these keep replicas off each other's nodes
_DOWN: Final = ("node.kubernetes.io/unreachable", "node.kubernetes.io/not-ready")
_MOST_HOLDERS: Final = 3  # pods; with more, the devices belong to a shared cluster, where pods wait for their turn
_SLICED: Final = "nvidia.com/gpu"
_GPU: Final = re.compile(r"^nvidia\.com/|gpu")
# By the label of a managed node pool, how to get a higher limit of pods. Users cannot just edit such kubelets.
_MORE_PODS_IN_POOL: Final = {
    "eks.amazonaws.com/nodegroup": "use a larger instance type, or new nodes with the VPC CNI's prefix delegation",
    "cloud.google.com/gke-nodepool": "create a node pool with a higher --max-pods-per-node",
    "kubernetes.azure.com/agentpool": "create a node pool with a higher --max-pods",
}
_LOCAL_NODE: Final = re.compile(r"minikube|docker-desktop|colima|orbstack|lima-.*|k3d-.*|kind-control-plane|crc(-.*)?")
# The keys of the labels and taints that mark a control plane node, or a node of a local tool under any name.
_SELF_CONTAINED_KEYS: Final = (
    *CONTROL_PLANE_TAINTS,
    "node-role.kubernetes.io/controlplane",
    "node.kubernetes.io/microk8s-controlplane",
    "microk8s.io/cluster",
    "minikube.k8s.io/name",
)


def full_nodes(found: Diagnosis) -> list[str]:
    """Return the names of the nodes that only NodeResourcesFit rejects."""
    return [name for kind in found.nodes if [each.plugin for each in kind.no] == [FIT] for name in kind.names]


def pods_on(cluster: ClusterView, nodes: list[str]) -> Iterator[PodInfo]:
    rows = (row for name in nodes if (row := cluster.table.row_of(name)) is not None)
    return (pod for row in rows for pod in cluster.table.pods(row).values())


def _more_pods(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    kinds = (kind for kind in found.nodes if [each.reasons for each in kind.no] == [(TOO_MANY_PODS,)])
    names = sorted((name for kind in kinds for name in kind.names), key=natural)
    if not names:
        return None
    row = cluster.table.row_of(names[0])
    labels = {} if row is None else cluster.table.node(row).metadata.labels
    if advice := next((text for key, text in _MORE_PODS_IN_POOL.items() if key in labels), ""):
        return UsualFix(f"to run more pods per node, {advice}")
    text = f"raise maxPods of the kubelet on {listed(names, 'or')}, if the network has addresses for more pods"
    return UsualFix(text, is_first=found.because.resource == PODS and not pod.metadata.is_of_daemon_set)


def _restore_node(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest repairing the NotReady or unreachable nodes that still have pods of the pending pod's workload.

    DaemonSet pods get no such suggestion.
    """
    old = pods_on(cluster, _nodes_rejected_for(found, _DOWN))
    names = sorted({each.pod.spec.node_name for each in old if _is_of_same_workload(each.pod, pod)}, key=natural)
    if not names or pod.metadata.is_of_daemon_set:
        return None
    return UsualFix(f"bring {listed(names)} back into service, or replace that node: it is down", is_first=True)


def _nodes_rejected_for(found: Diagnosis, words: tuple[str, ...]) -> list[str]:
    kinds = (kind for kind in found.nodes if any(each in no.plugin + no.detail for no in kind.no for each in words))
    return [name for kind in kinds for name in kind.names]


def _is_of_same_workload(other: Pod, pod: Pod) -> bool:
    return other.metadata.namespace == pod.metadata.namespace and workload_of(other) == workload_of(pod)


def _fewer_replicas(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest scaling a Deployment down if each replica needs its own node, and all matching nodes have one.

    StatefulSets are excluded because their pods have data. Rollouts, drains and outages are excluded as temporary.
    """
    meta = pod.metadata
    nodes = [name for kind in found.nodes if {each.plugin for each in kind.no} <= _APART for name in kind.names]
    is_of_deployment = "pod-template-hash" in meta.labels
    if not is_of_deployment or not nodes:
        return None
    if _nodes_rejected_for(found, (*_DOWN, "NodeUnschedulable")):
        return None
    running = [each.info.pod for each in cluster.placed_pods() if _is_of_same_workload(each.info.pod, pod)]
    if not all(_is_replica(each, pod) for each in running) or set(nodes) - {each.spec.node_name for each in running}:
        return None
    name = workload_of(pod)
    words = "kubectl", "scale", f"deployment/{name}", "-n", meta.namespace, f"--replicas={len(running)}"
    text = f"run only {counted(len(running), 'replica')} of {name}, because each needs a node of its own"
    return UsualFix(text, is_first=not full_nodes(found), command=shlex.join(words))


def _is_replica(other: Pod, pod: Pod) -> bool:
    return other.metadata.controller_uid == pod.metadata.controller_uid and not other.metadata.deletion_timestamp


def _port_holders(cluster: ClusterView, pod: Pod, found: Diagnosis) -> list[Pod]:
    """Return the pods that have one of the pending pod's host ports, on the nodes that only NodePorts rejects."""
    kinds = (kind for kind in found.nodes if [each.plugin for each in kind.no] == ["NodePorts"])
    wanted = WantedPorts(cluster.info(pod).host_ports)
    there = pods_on(cluster, [name for kind in kinds for name in kind.names])
    return [each.pod for each in there if wanted.conflicts(each.host_ports)]


def _port_of_service(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest changing a Service if k3s has generated the pending pod, or the holder of its host port, from one."""

    def source(each: Pod) -> str:
        service = service_of(each).removeprefix(f"{pod.metadata.namespace}/")
        return f"the Service {service}" if service else _name(each, pod)

    others = (each for each in _port_holders(cluster, pod, found) if not _is_of_same_workload(each, pod))
    holder = next((each for each in others if service_of(each) or service_of(pod)), None)
    if holder is None:
        return None
    text = (
        f"change the ports of {source(pod)}, or disable {source(holder)} if you do not need it; "
        "k3s generates a DaemonSet for each such Service, and would undo edits of the DaemonSet"
    )
    return UsualFix(text + ON_HOST_NETWORK * pod.spec.host_network, is_first=True)


def _one_daemon_set(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest a fix for a DaemonSet that runs on no node because another DaemonSet uses its host port."""
    if not pod.metadata.is_of_daemon_set or any(_is_replica(each.info.pod, pod) for each in cluster.placed_pods()):
        return None
    holders = (each for each in _port_holders(cluster, pod, found) if each.metadata.is_of_daemon_set)
    if (holder := next(holders, None)) is None:
        return None
    text = f"remove this DaemonSet if {_name(holder, pod)} does the same work, or else give it another host port"
    return UsualFix(text + ON_HOST_NETWORK * pod.spec.host_network, is_first=True)


def _free_device(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    lack = found.because
    needs_one_device = is_extended(lack.resource) and lack.asked == 1
    is_batch_job = found.quota or found.group
    if not needs_one_device or is_batch_job:
        return None
    others = [each.pod for each in pods_on(cluster, full_nodes(found)) if each.taken.get(lack.resource)]
    holders = sorted({_name(each, pod) for each in others} - {workload_of(pod)})
    if not holders or len(others) > _MOST_HOLDERS:
        return None
    text = f"stop {listed(holders, 'or')}, if you can do without it, to free its {lack.resource}"
    if lack.resource == _SLICED:
        text += "; or let both pods share the GPU, with the device plugin's time slicing"
    return UsualFix(text, is_first=len(holders) == 1)


def _foreign_selector(cluster: ClusterView, pod: Pod, _found: Diagnosis) -> UsualFix | None:
    """Suggest correcting a node selector with several keys that no node has, as if written for another cluster.

    A single unknown key is not enough, because a node may just lack that label.
    """
    keys = sorted(pod.spec.node_selector or ())
    is_for_other_cluster = len(keys) > 1 and not any(map(cluster.table.has_label, keys))
    if not is_for_other_cluster:
        return None
    return UsualFix(f"correct or remove its node selector: no node has a label {listed(keys, 'or')}", is_first=True)


def _unreported_storage(cluster: ClusterView, _pod: Pod, _found: Diagnosis) -> UsualFix | None:
    table = cluster.table
    index = table.resource_index(EPHEMERAL_STORAGE)
    if index is not None and table.allocatable[index].any():
        return None
    return UsualFix(f"drop its request and limit of {EPHEMERAL_STORAGE}, because no kubelet reports any", is_first=True)


def _node_setup(_cluster: ClusterView, _pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest configuring the existing nodes if none of them offers the requested huge pages or devices.

    If an autoscaler has spoken about the pod, the nodes with these resources are probably just scaled to zero.
    """
    advice = setup_advice(found.because.resource)
    return UsualFix(advice, is_first=not found.quotes) if found.finding and found.finding.advice == advice else None


def _other_anti_affinity(_cluster: ClusterView, _pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Prefer changing a label or a selector to adding a node, if another workload's anti-affinity rejects the pod."""
    finding = found.finding
    return UsualFix(finding.advice, is_first=True) if finding and finding.blames == "other-anti-affinity" else None


def _mutual_anti_affinity(cluster: ClusterView, pod: Pod, _found: Diagnosis) -> UsualFix | None:
    """Suggest relaxing an anti-affinity in all workloads that share it. The search edits only the pod's own workload.

    With several nodes, a further node keeps the workloads highly available, and so remains the first remedy.
    """

    def repels(one: PodInfo, other: Pod) -> bool:
        terms = one.affinity_terms.required_anti
        return any(matches_all([term], other.metadata.namespace, other.metadata.labels) for term in terms)

    own = cluster.info(pod)
    infos = (*(each.info for each in cluster.placed_pods()), *map(cluster.info, cluster.unscheduled.values()))
    peers = [each.pod for each in infos if repels(each, pod) and repels(own, each.pod)]
    if not any(each.spec.node_name and not _is_of_same_workload(each, pod) for each in peers):
        return None
    names = listed(sorted({_name(each, pod) for each in (pod, *peers)}, key=natural))
    text = f"make the anti-affinity preferred, or drop it, in the workloads {names}, if their pods may share a node"
    return UsualFix(f"{text}; then recreate these pods", is_first=len(cluster.table) == 1)


def _missing_peer(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest starting the pod that a pod affinity requires, on a node that no other filter rejects."""
    kinds = (kind for kind in found.nodes if [each.reasons for each in kind.no] == [(REASON_AFFINITY,)])
    nodes = sorted((name for kind in kinds for name in kind.names), key=natural)
    if not nodes or not found.finding or found.group:
        return None
    terms = cluster.info(pod).affinity_terms.required
    placed = (each.info.pod for each in cluster.placed_pods())
    peers = [each for each in placed if matches_all(terms, each.metadata.namespace, each.metadata.labels)]
    if not peers:
        return UsualFix(found.finding.advice, is_first=True) if found.because.kind == "affinity" else None
    peer = peers[0]
    is_one_deployment = "pod-template-hash" in peer.metadata.labels and all(_is_replica(each, peer) for each in peers)
    if not is_one_deployment or _is_of_same_workload(peer, pod) or found.because.kind != "anti-affinity":
        return None
    count = len(peers) + 1
    words = "kubectl", "scale", f"deployment/{workload_of(peer)}", "-n", peer.metadata.namespace, f"--replicas={count}"
    text = f"scale {_name(peer, pod)} to {count} replicas, so that {listed(nodes, 'or')} gets one too"
    return UsualFix(text, is_first=True, command=shlex.join(words))


def _port_of_other_workload(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest freeing a host port that one other workload has on every suitable node, as a second ingress would."""
    if pod.metadata.is_of_daemon_set:
        return None
    holders = _port_holders(cluster, pod, found)
    users = {_name(each, pod) for each in holders}
    if len(users) != 1 or workload_of(pod) in users:
        return None
    text = f"keep host port {found.because.subject} for either {users.pop()} or {workload_of(pod)}"
    text += ", and give the other one a Service or another port"
    return UsualFix(text + ON_HOST_NETWORK * any(each.spec.host_network for each in (pod, *holders)), is_first=True)


def _larger_machine(cluster: ClusterView, _pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest enlarging the only node of a cluster, if a copy would share its machine or be a second control plane."""
    names = [name for kind in found.nodes for name in kind.names]
    resource = found.because.resource
    is_short = found.because.is_any("full", "too-large", "pinned", "label", "volume")
    if not is_short or len(names) != 1 or (row := cluster.table.row_of(names[0])) is None:
        return None
    more = f"more {resource_text(resource)}"
    if _LOCAL_NODE.fullmatch(names[0]):
        return UsualFix(f"give the VM or container that runs {names[0]} {more}", is_first=True)
    node = cluster.table.node(row)
    if {*node.metadata.labels, *(each.key for each in node.spec.taints)}.isdisjoint(_SELF_CONTAINED_KEYS):
        return None
    return UsualFix(f"run {names[0]} on a larger machine or VM, with {more}", is_first=True)


def _second_device(_cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest offering a missing device on the nodes that have the pod's other device, such as RDMA on GPU nodes.

    GPU nodes are preferred, because a node that offers no GPU of the requested kind rarely has one.
    """
    devices = {name for each in pod.spec.containers for name in each.resources.requests if is_extended(name)}
    if found.because.kind != "combination" or len(devices) <= 1:
        return None
    for resource in sorted(devices, key=lambda name: (bool(_GPU.search(name)), name)):
        absent = [((INSUFFICIENT + resource,), absent_text(resource))]
        kinds = (kind for kind in found.nodes if [(each.reasons, each.detail) for each in kind.no] == absent)
        if names := sorted((name for kind in kinds for name in kind.names), key=natural):
            text = f"run the device plugin for {resource} on {listed(names, 'or')} too, if it has that hardware"
            return UsualFix(text, is_first=True)
    return None


def _first_storage_class(cluster: ClusterView, _pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest a provisioner for a claim without a class, if the cluster has neither StorageClasses nor volumes."""
    if not found.finding or found.finding.advice != ON_NO_CLASS:
        return None
    if any(cluster.objects.list(STORAGE_CLASS)) or any(cluster.objects.list(PERSISTENT_VOLUME)):
        return None
    text = "install a storage provisioner, such as a CSI driver, and make its StorageClass the default"
    return UsualFix(text, is_first=True)


def _wait_at_limit(cluster: ClusterView, _pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest waiting if the job is within its queue's limit once the queue's running jobs have finished."""
    lack = found.because
    queue = quotas_of(cluster).get(lack.subject)
    if queue is None or not is_extended(lack.resource) or (found.finding and found.finding.is_lasting):
        return None
    if (lack.free or 0) + used_by_jobs([queue], lack.resource) < (lack.asked or 0):
        return None
    return UsualFix(f"wait for running jobs in queue {queue.name} to finish; berth jobs lists them", is_first=True)


def _wait_for_free_node(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest waiting if a job in a queue finds enough free devices in total, but not on one node.

    For a job that would borrow, waiting is normal, and comes first. A job within its guarantee should not have to wait.
    """
    lack = found.because
    quotas = quotas_of(cluster)
    queue = quotas.get(found.quota.queue) if found.quota else None
    if queue is None or not is_extended(lack.resource):
        return None
    group = cluster.group_of(pod)
    asked = lack.asked or 0
    needed = asked * max(group.missing if group else 1, 1)
    fits_in_total = needed <= (lack.free or 0)
    would_borrow = queue.use.amounts.get(lack.resource, 0) + needed > queue.guarantee.get(lack.resource, 0)
    may_be_freed = used_by_jobs(quotas.root.children.values(), lack.resource) >= asked - (lack.largest or 0)
    return UsualFix(WAIT_FOR_JOBS, is_first=would_borrow) if fits_in_total and may_be_freed else None


def _wait_to_borrow(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest waiting if a gang would exceed its queue's guarantee, and running jobs have the devices that it lacks.

    For example, a queue uses 12 of its 16 guaranteed GPUs, its gang needs 12 more, and only 4 are free.
    """
    quotas = quotas_of(cluster)
    queue = quotas.get(found.quota.queue) if found.quota else None
    group = cluster.group_of(pod)
    if queue is None or group is None:
        return None
    for resource, asked in cluster.info(pod).asked.items():
        if not is_extended(resource):
            continue
        needed = asked * group.missing
        free = int(allocatable_and_free(cluster.table, resource)[1].sum())
        would_borrow = queue.use.amounts.get(resource, 0) + needed > queue.guarantee.get(resource, 0)
        if would_borrow and free < needed <= free + used_by_jobs(quotas.root.children.values(), resource):
            return UsualFix(WAIT_FOR_JOBS, is_first=True)
    return None


def _more_attachments(_cluster: ClusterView, _pod: Pod, found: Diagnosis) -> UsualFix | None:
    if found.because.subject != VOLUME_LIMITS:
        return None
    return UsualFix("stop a pod whose volume you do not need, or use a machine type that can attach more volumes")


def _name(other: Pod, pod: Pod) -> str:
    return SEES_ALL.workload_name(other, pod.metadata.namespace)


def _fits_empty_node(because: Because) -> bool:
    return not because.exceeds_nodes


def _exceeds_nodes(because: Because) -> bool:
    return because.exceeds_nodes


def _caused_by(*kinds: CauseKind) -> Callable[[Because], bool]:
    return lambda because: because.is_any(*kinds)


def _lacks(*resources: str) -> Callable[[Because], bool]:
    return lambda because: because.resource in resources


class _Rule(NamedTuple):
    """A usual fix. *fix* is asked only if the cause meets the *precondition*, and checks the objects involved."""

    precondition: Callable[[Because], bool]
    fix: Callable[[ClusterView, Pod, Diagnosis], UsualFix | None]


_RULES: Final = (
    _Rule(_fits_empty_node, _restore_node),
    _Rule(_fits_empty_node, _more_pods),
    _Rule(_lacks(""), _missing_peer),
    _Rule(_fits_empty_node, _fewer_replicas),
    _Rule(_caused_by("port"), _port_of_service),
    _Rule(_fits_empty_node, _one_daemon_set),
    _Rule(_fits_empty_node, _free_device),
    _Rule(_caused_by("label"), _foreign_selector),
    _Rule(_lacks(EPHEMERAL_STORAGE), _unreported_storage),
    _Rule(_exceeds_nodes, _node_setup),
    _Rule(_fits_empty_node, _other_anti_affinity),
    _Rule(_caused_by("anti-affinity"), _mutual_anti_affinity),
    _Rule(_caused_by("port"), _port_of_other_workload),
    _Rule(_lacks(CPU, MEMORY), _larger_machine),
    _Rule(_exceeds_nodes, _second_device),
    _Rule(_fits_empty_node, _more_attachments),
    _Rule(_caused_by("claim"), _first_storage_class),
    _Rule(_caused_by("quota-limit"), _wait_at_limit),
    _Rule(_caused_by("pieces"), _wait_for_free_node),
    _Rule(_caused_by("group-room"), _wait_to_borrow),
)


def unverified_fix(cluster: ClusterView, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Return the first common, unverified fix that applies to a pending pod with the diagnosis *found*, or None."""
    fixes = (rule.fix(cluster, pod, found) for rule in _RULES if rule.precondition(found.because))
    return next(filter(None, fixes), None)
