"""The guide ``docs/start/gpus.md`` on real nodes, with its files. The GPUs are not real, and the containers wait."""

from collections.abc import Iterator

import pytest
import yaml
from e2e.helm import CHART
from e2e.scenarios.cluster import Object, get, helm, is_ready, kubectl, node_of, until
from e2e.scenarios.gpus import FILES, GPU, TEAMS, apply, pytorch_job, waiting
from e2e.scenarios.installations import RELEASE, WAIT, Chart
from e2e.scenarios.logs_and_events import Warnings


@pytest.fixture
def teams(chart: Chart, warnings: Warnings) -> Iterator[None]:
    command = ("upgrade", RELEASE, str(CHART), *chart.values(), *WAIT)
    helm(*command, "--reset-then-reuse-values", f"--values={FILES / 'values.yaml'}")
    until("two replicas and the operator are ready", lambda: [is_ready(pod) for pod in chart.pods()] == [True] * 3)
    chart.leader()
    warnings.follow()
    for team in TEAMS:
        kubectl("create", "namespace", team)
    kubectl("apply", f"--filename={FILES / 'teams.yaml'}")
    yield
    kubectl("delete", "jobs", "--all", namespace="vision")  # first, as the recipe warns
    kubectl("delete", "namespace", *TEAMS)
    kubectl("delete", f"--filename={FILES / 'teams.yaml'}")
    warnings.stop_following_operator()
    helm(*command)
    chart.settle()


def ray_cluster() -> list[Object]:
    """The PodGroup and the pods that KubeRay makes of the RayJob."""
    cluster = yaml.safe_load((FILES / "rayjob.yaml").read_text("utf-8"))["spec"]["rayClusterSpec"]
    [group] = cluster["workerGroupSpecs"]
    templates = [cluster["headGroupSpec"]["template"], *[group["template"]] * group["replicas"]]
    pod_group = {
        "apiVersion": "scheduling.volcano.sh/v1beta1",
        "kind": "PodGroup",
        "metadata": {"name": "ray-tune-pg"},
        "spec": {"minMember": len(templates), "minResources": {GPU: "8"}},
    }
    pods = [
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": f"tune-{number}", "annotations": {"scheduling.k8s.io/group-name": "ray-tune-pg"}},
            "spec": waiting(template)["spec"] | {"schedulerName": "volcano"},
        }
        for number, template in enumerate(templates)
    ]
    return [pod_group, *pods]


def running(team: str, count: int) -> list[Object]:
    def ready() -> list[Object] | None:
        pods = [pod for pod in get("pods", namespace=team) if is_ready(pod)]
        return pods if len(pods) == count else None

    return until(f"{count} pods of {team} run", ready)


def used_gpus(team: str) -> str:
    return str(get("queue", team)[0].get("status", {}).get("allocated", {}).get(GPU, "0"))


@pytest.mark.only_with("second")
@pytest.mark.expects("403 Forbidden")  # the rights go before the pods
@pytest.mark.usefixtures("gpu_nodes", "teams")
def test_a_team_borrows_all_gpus_and_gives_them_back_for_a_guarantee(gpu_nodes: list[str]) -> None:
    apply("vision", pytorch_job())
    assert sorted(map(node_of, running("vision", 2))) == sorted(gpu_nodes)
    until("vision uses all GPUs", lambda: used_gpus("vision") == "16")

    apply("speech", ray_cluster())
    _head, *ray_workers = running("speech", 3)
    assert len(set(map(node_of, ray_workers))) == 1, "they are packed"
    until("the evicted job waits whole", lambda: [node_of(pod) for pod in get("pods", namespace="vision")] == ["", ""])
    assert "failed" not in get("job", "train", namespace="vision")[0]["status"]

    kubectl("delete", "pods", "--all", namespace="speech")
    running("vision", 2)
