"""A slow admission webhook for the pods of one workload does not delay other pods."""

from collections.abc import Iterator

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene
from testkit.servers.webhook import CONFIGURATIONS, HoldingWebhook, names

from berth.api.json_objects import JsonObject

pytestmark = [pytest.mark.any_version, pytest.mark.real, pytest.mark.timeout(300)]

SLOW = 150
OTHERS = 20
MANY_HELD = 10  # status messages have fewer than 20 slots


@pytest.fixture(params=[("CREATE", "pods/binding"), ("UPDATE", "pods/status")], ids=["bindings", "status writes"])
def webhook(request: pytest.FixtureRequest, real_scene: Scene) -> Iterator[HoldingWebhook]:
    with HoldingWebhook(*request.param) as webhook:
        real_scene.api.post(CONFIGURATIONS, webhook.configuration())
        yield webhook
        real_scene.api.delete(f"{CONFIGURATIONS}/hold")


def test_pods_that_a_webhook_holds_delay_no_others(real_scene: Scene, webhook: HoldingWebhook) -> None:
    real_scene.create(a_node("n1", cpu="4", pods=SLOW + OTHERS))
    real_scene.start_scheduler().wait_synced()
    nowhere: JsonObject = {"nodeSelector": {"no": "such"}} if webhook.resource == "pods/status" else {}
    real_scene.create(*(a_pod(name, **nowhere) for name in names("slow", SLOW)))
    real_scene.until("the webhook holds many requests", lambda: webhook.held > MANY_HELD)
    others = names("web", OTHERS)
    real_scene.create(*(a_pod(name) for name in others))
    real_scene.bound(*others)
    assert webhook.held > MANY_HELD, "the other pods did not wait for the held requests"
    webhook.release()
    if not nowhere:
        real_scene.bound(*names("slow", SLOW))
