"""ReplicaSets: keep the number of pods at `spec.replicas`.

Source: k8s pkg/controller/replicaset/replica_set.go.
"""

from datetime import datetime
from typing import Final

from berth.api.json_objects import JsonObject, section
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import (
    availability,
    claimed,
    in_deletion_order,
    is_active,
    is_terminating,
    phase,
    ready_since,
)
from berth.simulated.controllers.state import ControllerCache

BURST: Final = 500  # pods created or deleted per reconciliation, as in kube-controller-manager


def reconcile(replica_set: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Create missing pods or delete surplus ones, and update the status."""
    plan = Plan("ReplicaSet", replica_set, state, now)
    own = claimed(plan, "Pod")
    pods = [pod for pod in own if is_active(pod)]
    spec = replica_set["spec"]
    name = replica_set["metadata"]["name"]
    labels = section(section(spec["template"], "metadata"), "labels").items()
    plan.set_status(
        {
            "observedGeneration": replica_set["metadata"]["generation"],
            "replicas": len(pods),
            "fullyLabeledReplicas": sum(labels <= section(pod["metadata"], "labels").items() for pod in pods),
            "readyReplicas": sum(ready_since(pod) is not None for pod in pods),
            "availableReplicas": sum(map(availability(plan), pods)),
            "terminatingReplicas": sum(
                is_terminating(pod) and phase(pod) not in ("Succeeded", "Failed") for pod in own
            ),
        }
    )
    if is_terminating(replica_set):
        return plan
    missing = min(spec["replicas"] - len(pods), BURST)
    for number in range(missing):
        pod = plan.new_pod(plan.unique_name(f"{name}-", number), spec["template"])
        plan.create("Pod", pod)
        plan.report("SuccessfulCreate", f"Created pod: {pod['metadata']['name']}")
    for pod in in_deletion_order(pods)[: min(-missing, BURST)] if missing < 0 else ():
        plan.delete("Pod", pod)
        plan.report("SuccessfulDelete", f"Deleted pod: {pod['metadata']['name']}")
    return plan
