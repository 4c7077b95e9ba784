"""Kubelets that also report what Kubernetes' real controllers need, and that end the pods of batch jobs."""

from datetime import UTC, datetime

from testkit.live.background import unless_gone
from testkit.live.pod_ledger import LifecycleStep
from testkit.live.shared_nodes import Kubelets
from testkit.servers.client import PODS

from berth.api.json_objects import JsonObject

_RUN_S = "example.com/run-seconds"


def ending_after(run_s: float, pod: JsonObject) -> JsonObject:
    """Make a pod succeed *run_s* after its start."""
    return {**pod, "metadata": {**pod["metadata"], "annotations": {_RUN_S: str(run_s)}}}


class ReportingKubelets(Kubelets):
    """Only a pod with an owner is reported as ready, because a write for each pod of a burst would load the machine."""

    def _respond(self, step: LifecycleStep, pod: JsonObject) -> None:
        super()._respond(step, pod)
        if step is not LifecycleStep.ADMITTED:
            return
        meta = pod["metadata"]
        if meta.get("ownerReferences"):
            now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
            ready = {"type": "Ready", "status": "True", "lastTransitionTime": now}
            self._report_after(0, meta["name"], {"phase": "Running", "startTime": now, "conditions": [ready]})
        if run_s := meta.get("annotations", {}).get(_RUN_S):
            self._report_after(float(run_s), meta["name"], {"phase": "Succeeded"})

    def _report_after(self, delay_s: float, name: str, status: JsonObject) -> None:
        path = f"{PODS}/{name}/status"
        self._calls.after(delay_s, unless_gone, self._api.patch, path, {"status": status}, "strategic")
