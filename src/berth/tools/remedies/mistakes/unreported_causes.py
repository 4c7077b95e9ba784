"""Checks for root causes that no filter reports: a preset nodeName, a failure on all nodes, or only Fargate nodes."""

import shlex
from collections.abc import Iterator

from berth.api.json_objects import section
from berth.api.storage import SELECTED_NODE, WAIT_FOR_FIRST_CONSUMER
from berth.core.cluster.table.volumes import claims_of
from berth.tools.explain.cause_sentences import NOT_STARTED
from berth.tools.explain.formatting import HOSTNAME
from berth.tools.explain.messages.known_errors import usual_fix
from berth.tools.explain.messages.startup_components import remover_among
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.node_roles import fault_text


def claim_without_scheduler(case: Case) -> Iterator[Mistake]:
    """Detect a WaitForFirstConsumer PVC that never binds, because the pod's spec.nodeName bypasses the scheduler."""
    pod = case.pod
    get = case.world.get
    if pod.metadata.deletion_timestamp:
        return
    may_be_pending = pod.status.phase == "Pending" or case.new_manifest  # the simulator starts every bound pod
    if not may_be_pending:
        return
    for use in claims_of(pod, pod.spec.volumes):
        claim = get("PersistentVolumeClaim", pod.metadata.namespace, use.name)
        if not claim:
            continue
        if claim["spec"].get("volumeName") or SELECTED_NODE in section(claim["metadata"], "annotations"):
            continue
        storage_class = get("StorageClass", "", claim["spec"].get("storageClassName") or "") or {}
        node = get("Node", "", pod.spec.node_name)
        if node and storage_class.get("volumeBindingMode") == WAIT_FOR_FIRST_CONSUMER:
            host = section(node["metadata"], "labels").get(HOSTNAME, pod.spec.node_name)
            clause = (
                f'spec.nodeName bypasses the scheduler, so its claim "{use.name}" never binds: the StorageClass '
                f'"{storage_class["metadata"]["name"]}" waits for the scheduler ({WAIT_FOR_FIRST_CONSUMER})'
            )
            advice = f"replace spec.nodeName by the node selector {HOSTNAME}={host}, and create the pod again"
            yield Mistake(clause, advice, is_prior=True, because=NOT_STARTED)


def all_nodes_unhealthy(case: Case) -> Iterator[Mistake]:
    """Detect that all nodes are unhealthy, and report the first node's error if it is a known one.

    Adding a node would not help, because it would fail in the same way.
    """
    errors = list(map(fault_text, case.world.all("Node")))
    are_all_unhealthy = errors and all(errors)
    known = usual_fix([("", errors[0])], node="each node") if are_all_unhealthy else None
    if known is None:
        return
    cluster = case.world.cluster
    node = cluster.table.node(cluster.table.live_rows().item(0))
    if remover := remover_among((each.info.pod for each in cluster.placed_pods()), node):
        meta = remover.metadata
        advice = f"read the log of {remover.key}, which is installed but has not made the nodes ready"
        command = shlex.join(("kubectl", "logs", f"pod/{meta.name}", "-n", meta.namespace, "--all-containers"))
        yield Mistake(known.clause, advice, keeps_cause=True, is_prior=True, command=command)
    else:
        yield Mistake(known.clause, known.advice, keeps_cause=True, is_prior=True)


def only_fargate(case: Case) -> Iterator[Mistake]:
    """Detect an EKS cluster with no nodes but Fargate's. Each of them is created for one pod, and accepts no other."""
    labels = [section(node["metadata"], "labels") for node in case.world.all("Node")]
    if labels and all(each.get("eks.amazonaws.com/compute-type") == "fargate" for each in labels):
        clause = "all nodes are of Fargate, which runs only the pods that a Fargate profile has selected"
        advice = "create a profile that selects this pod, and then create the pod again; or add a node group"
        yield Mistake(clause, advice, is_prior=True)
    elif not labels and any(key.startswith("eks.amazonaws.com/") for key in case.pod.metadata.labels):
        clause = "the EKS cluster has no nodes, and no Fargate profile selected the pod when it was created"
        advice = "with Fargate, create the pod again once an active profile selects it; otherwise add a node group"
        yield Mistake(clause, advice, is_prior=True)
