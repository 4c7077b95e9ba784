"""A kubelet is killed and starts again, while pods run on its node and others wait for it."""

import pytest
from e2e.scenarios.cluster import get, is_ready, name_of, node_of, on_node, only_on_created_cluster, until, workers
from e2e.scenarios.logs_and_events import Warnings
from e2e.scenarios.workloads import Workloads, share_of

pytestmark = only_on_created_cluster


def kubelet_pid(node: str) -> int:
    """node.sh writes the id to a file. In kind, systemd runs the kubelet, and reports 0 if it has ended."""
    pid = int(on_node(node, "cat /run/kubelet.pid 2>/dev/null || systemctl show --property=MainPID --value kubelet"))
    assert pid, f"no kubelet runs on {node}"
    return pid


def ready_containers(node: str) -> set[tuple[str, str]]:
    """The pod's name and the id of each container on *node*. A container that restarts gets a new id."""
    pods = filter(is_ready, get("pods", "--all-namespaces", f"--field-selector=spec.nodeName={node}"))
    return {(name_of(pod), each["containerID"]) for pod in pods for each in pod["status"]["containerStatuses"]}


@pytest.mark.only_with("second")
@pytest.mark.expects("^waiting: FailedScheduling")
def test_no_pod_is_disturbed_or_bound_twice(work: Workloads, warnings: Warnings) -> None:
    worker = workers()[0]
    node = name_of(worker)
    two_fit = share_of(worker, percent=40)
    work.pod("running", **two_fit)
    work.running("running")
    before = ready_containers(node)

    pid = kubelet_pid(node)
    on_node(node, f"kill -STOP {pid}")  # so that only the next kubelet sees the binding
    try:
        work.pod("bound", **two_fit)
        work.event("bound", "Scheduled")
        work.pod("waiting", **two_fit)
        assert "Insufficient ephemeral-storage" in work.waiting("waiting")
    finally:
        on_node(node, f"kill -KILL {pid}")
    work.running("bound")
    assert kubelet_pid(node) != pid
    warnings.follow_again(node)
    assert not node_of(work.get("pod", "waiting")[0])

    work.kubectl("delete", "pod", "bound")
    assert node_of(work.running("waiting")[0]) == node
    # Before 1.35, a kubelet that starts reports pods with a readiness probe as unready at first.
    until("all containers from before the restart still run", lambda: before <= ready_containers(node))
    bindings = work.get("events", "--field-selector=reason=Scheduled")
    assert sorted(each["involvedObject"]["name"] for each in bindings) == ["bound", "running", "waiting"]
    assert [each for each in bindings if "series" in each] == []
