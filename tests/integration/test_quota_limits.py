"""ElasticQuotas on an API server, with a running scheduler."""

from collections.abc import Iterator

import pytest
import yaml
from e2e.helm import CHART
from testkit.live.quotas import GPU, QUOTA_API_VERSION, a_gpu_node, a_quota, quota_profile, remove_quota_crd, team_pods
from testkit.live.scene import ALONE, Scene, condition_of

pytestmark = [pytest.mark.slow, pytest.mark.any_version]

DEFINITION = yaml.safe_load((CHART.parents[1] / "deploy" / "elasticquotas-crd.yaml").read_text("utf-8"))
QUOTAS = f"/apis/{QUOTA_API_VERSION}/namespaces/default/elasticquotas"
CONFIG = {**ALONE, "profiles": [quota_profile()]}


@pytest.fixture(autouse=True)
def _without_definition(scene: Scene) -> Iterator[None]:
    """Delete the definition that the test creates, because other tests use the same API server."""
    yield
    scene.close()
    remove_quota_crd(scene.api)


def shows(scene: Scene, gpus: int) -> None:
    def used():
        return scene.api.get(f"{QUOTAS}/quota").get("status", {}).get("used")

    scene.until(f"status.used shows {gpus} GPUs", lambda: used() == {GPU: str(gpus)})


@pytest.mark.timeout(300)
def test_a_quota_whose_definition_comes_later_limits_pods_also_after_a_restart(scene: Scene):
    scene.create(a_gpu_node("n1", 8))
    first = scene.start_scheduler(config=CONFIG).wait_synced()
    scene.create(DEFINITION)
    scene.api.wait_for(QUOTAS, bool, deadline_s=60)
    scene.create(a_quota("default", 1, 2))
    shows(scene, 0)

    scene.create(*team_pods("default", 2, prefix="early"))
    scene.bound("early-0", "early-1")
    shows(scene, 2)
    first.kill()

    (late,) = scene.create(*team_pods("default", 1, prefix="late"))
    scene.start_scheduler(config=CONFIG)
    refusal = "Pod default/late-0 is rejected because ElasticQuota default would exceed its limit"
    scene.unschedulable("late-0", refusal)
    assert condition_of(scene.pod("late-0"), "PodScheduled")["reason"] == "WaitingForQuota"
    assert scene.event("FailedScheduling", late)["note"] == f"{refusal}: 2 of 2 {GPU} in use, 1 more requested"

    scene.delete_pod("early-0")
    scene.bound("late-0")
    scene.delete_pod("early-1")
    shows(scene, 1)
