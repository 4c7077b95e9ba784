"""The Job of the manual's page on `berth shadow` agrees with the real kube-scheduler."""

import re
from collections.abc import Iterator

import pytest
from e2e.image import ROOT
from e2e.scenarios.cluster import condition, get, kubectl, until
from e2e.scenarios.installations import Installation
from e2e.scenarios.workloads import Workloads

EXAMPLES = ROOT / "examples" / "shadow"
NAME = "berth-shadow"
REPLICAS = 6


def log() -> str:
    return kubectl("logs", f"job/{NAME}", namespace=NAME)


def job_has(condition_type: str) -> bool:
    (job,) = get("job", NAME, namespace=NAME)
    return condition(job, condition_type).get("status") == "True"


@pytest.fixture
def _shadow_job(berth: Installation) -> Iterator[None]:
    job = (EXAMPLES / "job.yaml").read_text("utf-8").replace("IMAGE", berth.image).replace("--for=24h", "--for=20s")
    kubectl("apply", f"--filename={EXAMPLES / 'role.yaml'}", namespace=NAME)
    kubectl("apply", "--filename=-", namespace=NAME, stdin=job)
    yield
    kubectl("delete", f"--filename={EXAMPLES}", "--wait=false", namespace=NAME)


@pytest.mark.only_with("second")
@pytest.mark.usefixtures("_shadow_job")
def test_the_shadow_job_agrees_with_kube_scheduler(work: Workloads) -> None:
    until("the Job's pod has started", lambda: get("pods", "--field-selector=status.phase!=Pending", namespace=NAME))
    until("the Job watches", lambda: "Watching " in log() or job_has("Failed"))

    work.scheduler_name = "default-scheduler"
    work.controller("Deployment", "web", REPLICAS)
    until("the Job has ended", lambda: job_has("Complete") or job_has("Failed"))

    report = log()
    assert job_has("Complete"), report
    agreed = re.search(r"^Berth agrees with kube-scheduler in (\d+)", report, re.MULTILINE)
    assert agreed, report
    assert int(agreed[1]) >= REPLICAS, report
