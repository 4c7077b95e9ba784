"""A PodGroup of scheduling.x-k8s.io on real nodes, with the chart's CRD and operator."""

import json
from collections.abc import Iterator

import pytest
from e2e.helm import CHART
from e2e.scenarios.cluster import HOSTNAME, helm, is_ready, node_of, until, workers
from e2e.scenarios.installations import RELEASE, WAIT, Chart
from e2e.scenarios.logs_and_events import Warnings
from e2e.scenarios.workloads import Workloads
from testkit.live.manifests import keep_apart_from
from testkit.live.pod_groups import CustomGroups

GROUP = "podgroups.scheduling.x-k8s.io/training"


@pytest.fixture
def coscheduling(chart: Chart, warnings: Warnings) -> Iterator[None]:
    command = ("upgrade", RELEASE, str(CHART), *chart.values(), *WAIT)
    helm(*command, "--set=podGroups.coscheduling=true")
    until("two replicas and the operator are ready", lambda: [is_ready(pod) for pod in chart.pods()] == [True] * 3)
    chart.leader()
    warnings.follow()
    yield
    warnings.stop_following_operator()
    helm(*command)
    chart.settle()


@pytest.mark.only_with("second")
@pytest.mark.expects("training.*: FailedScheduling", "podgroups.*403 Forbidden")  # the rights go before the pods
@pytest.mark.usefixtures("coscheduling")
def test_a_pod_group_runs_only_once_its_minimum_fits(work: Workloads) -> None:
    form = CustomGroups()
    nodes = len(workers())
    template = work.template("training", restartPolicy="Never", affinity=keep_apart_from("training", HOSTNAME))
    work.create(form.api_version, "PodGroup", "training", spec={"minMember": nodes + 1})
    job = {"parallelism": nodes + 1, "template": form.join(template, "training")}
    work.create("batch/v1", "Job", "training", spec=job)
    until("the group says why it waits", lambda: "anti-affinity" in work.kubectl("describe", GROUP))
    assert [node_of(pod) for pod in work.get("pods")] == [""] * (nodes + 1)

    work.kubectl("patch", GROUP, "--type=merge", f"--patch={json.dumps({'spec': {'minMember': nodes}})}")
    work.running("training", nodes)
    status = {"phase": "Running", "running": nodes, "occupiedBy": f"{work.namespace}/training"}
    until("the status is true", lambda: status.items() <= work.get(GROUP)[0].get("status", {}).items())
    work.kubectl("delete", "job", "training", "--cascade=foreground")  # its last pod would outlive Coscheduling
