"""With the chart's default values, a DaemonSet's rollout succeeds on a full node."""

import pytest
from e2e.scenarios.cluster import is_ready, name_of, node_of, until, workers
from e2e.scenarios.workloads import Workloads, container, only_on

from berth.api.quantity import parse_quantity

pytestmark = [pytest.mark.repeated, pytest.mark.only_with("second")]


@pytest.mark.expects("^second: FailedScheduling")
def test_a_rollout_gets_its_room_although_a_pod_waits(work: Workloads) -> None:
    node = workers()[0]
    # No other pod of the cluster requests ephemeral storage, so exactly two of these pods fit.
    size = int(parse_quantity(node["status"]["allocatable"]["ephemeral-storage"])) * 2 // 5
    large = only_on(node) | {"containers": [container(resources={"requests": {"ephemeral-storage": size}})]}
    work.controller("DaemonSet", "agent", None, **large)
    (old,) = work.running("agent")
    work.pod("first", **large)
    work.running("first")
    work.pod("second", **large)
    work.waiting("second")

    work.kubectl("rollout", "restart", "daemonset/agent")

    def is_replaced() -> bool:
        return any(is_ready(pod) and name_of(pod) != name_of(old) for pod in work.get("pods", "--selector=app=agent"))

    until("the DaemonSet's new pod runs", is_replaced)
    assert [bool(node_of(work.get("pod", name)[0])) for name in ("first", "second")] == [True, False]
