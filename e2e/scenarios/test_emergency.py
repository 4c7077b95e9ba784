"""The command of the page "Stop Berth in an emergency" stops evictions, and its undo lets them resume."""

import subprocess

import pytest
from e2e.pages import emergency_scripts
from e2e.scenarios import cluster
from e2e.scenarios.cluster import SYSTEM, Object, condition, is_ready, until
from e2e.scenarios.installations import RELEASE
from e2e.scenarios.workloads import Workloads, container, only_on

from berth.api.quantity import parse_quantity
from berth.core.framework.preemption.eligibility import UNDELETABLE


def is_protected(work: Workloads, pod: str) -> bool:
    account = f"--as=system:serviceaccount:{SYSTEM}:{RELEASE}"
    command = ["kubectl", f"--namespace={work.namespace}", "delete", "pod", pod, "--dry-run=server", account]
    return "berth-stop-evictions" in subprocess.run(command, capture_output=True, text=True, check=False).stderr


@pytest.mark.alike_everywhere
@pytest.mark.usefixtures("chart")
@pytest.mark.expects("^important: FailedScheduling", "evicting pod .*/victim .*berth-stop-evictions")
def test_stop_all_evictions(work: Workloads) -> None:
    stop, undo = emergency_scripts("Stop all evictions")
    node = cluster.workers()[0]
    size = int(parse_quantity(node["status"]["allocatable"]["ephemeral-storage"])) * 3 // 5
    large: Object = only_on(node) | {"containers": [container(resources={"requests": {"ephemeral-storage": size}})]}
    work.create("scheduling.k8s.io/v1", "PriorityClass", work.namespace, value=-1000)
    work.pod("victim", priorityClassName=work.namespace, **large)
    work.running("victim")

    subprocess.run(["sh", "-ec", stop], check=True)
    try:
        until("the policy is in force", lambda: is_protected(work, "victim"))
        work.pod("important", **large)
        until("the pod says that it may not evict", lambda: UNDELETABLE in work.waiting("important"))
        (victim,) = work.get("pod", "victim")
        assert (is_ready(victim), condition(victim, "DisruptionTarget")["status"]) == (True, "False")
    finally:
        subprocess.run(["sh", "-ec", undo], check=True)
    work.running("important")
    until("the victim is gone", lambda: not work.get("pod", "victim"))  # its object outlives its containers
