"""`berth explain` reaches the leader through a real kubelet, and its repair gets the pod running."""

import json
import subprocess

import pytest
from e2e.scenarios.cluster import SYSTEM, condition, until
from e2e.scenarios.installations import Installation, hostname
from e2e.scenarios.workloads import Workloads, container
from testkit.servers.scheduler import COMMAND


@pytest.mark.expects("^large: FailedScheduling")
def test_the_leader_explains_a_waiting_pod(berth: Installation, work: Workloads) -> None:
    def create(name: str, cpu_milli: int) -> None:
        work.pod(name, containers=[container() | {"resources": {"requests": {"cpu": f"{cpu_milli}m"}}}])

    create("large", 1_000_000)
    message = until("it was tried", lambda: condition(work.get("pod", "large")[0], "PodScheduled").get("message"))
    found = json.loads(subprocess.check_output([COMMAND, "explain", "large", "-n", work.namespace, "--all", "-ojson"]))
    assert found["source"].startswith(f"the leader {SYSTEM}/{hostname(berth.leader())}; ")
    assert found["source"].endswith("on a copy from the API server"), found["limits"]
    assert found["message"] == message
    assert found["queue"]["attempts"]

    create("smaller", next(each["changes"][0]["to"] for each in found["repairs"] if each["kind"] == "request"))
    work.running("smaller")
