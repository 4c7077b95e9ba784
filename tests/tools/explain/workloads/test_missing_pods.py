"""When a Job is said to wait for its controller's backoff."""

import pytest

from berth.tools.explain.messages.events import Events
from berth.tools.explain.workloads.missing_pods import blocked_pods

FAILING = [{"type": "FailureTarget", "status": "True"}]
IGNORING = {"podFailurePolicy": {"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]}}


@pytest.mark.parametrize(
    ("spec", "status", "lacking"),
    [
        pytest.param({"parallelism": 4}, {"active": 2, "failed": 2}, "2 pods", id="some pods have failed"),
        pytest.param(IGNORING, {}, "1 pod", id="an ignored failure leaves no active pod"),
        pytest.param({"parallelism": 2}, {"failed": 0}, "", id="the Job has just started"),
        pytest.param({"managedBy": "kueue.x-k8s.io/multikueue"}, {"failed": 1}, "", id="another controller manages it"),
        pytest.param({"managedBy": "kubernetes.io/job-controller"}, {"failed": 1}, "1 pod", id="the built-in one does"),
        pytest.param({"parallelism": 4}, {"active": 2}, "", id="pods are still being created"),
        pytest.param({}, {"active": 1, "failed": 3}, "", id="the failed pods were replaced"),
        pytest.param(
            {"parallelism": 4, "completions": 4}, {"active": 1, "succeeded": 3, "failed": 1}, "", id="the last pod runs"
        ),
        pytest.param({"parallelism": 4}, {"active": 1, "succeeded": 1, "failed": 2}, "", id="a work queue is empty"),
        pytest.param({}, {"failed": 7, "conditions": FAILING}, "", id="the Job has given up"),
    ],
)
def test_a_job_in_backoff(spec, status, lacking):
    meta = {"name": "train", "namespace": "a", "uid": "train"}
    status = {"startTime": "2026-01-01T00:00:00Z", **status}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": spec, "status": status}
    found = blocked_pods(job, Events([]), kueue=None, active_pods=lambda _: 0)
    assert (found.cause.partition(":")[0] if found else "") == (lacking and f"Job a/train lacks {lacking}")
