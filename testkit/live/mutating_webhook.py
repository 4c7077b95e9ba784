"""Admission webhooks that change new pods."""

import base64
import json
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

from aiohttp import web
from testkit.live.manifests import a_pod
from testkit.live.scene import Scene
from testkit.servers.client import PODS, object_path
from testkit.servers.webhook import HoldingWebhook

from berth.api.json_objects import JsonObject


class _MutatingWebhook(HoldingWebhook):
    def __init__(self, patch_for: Callable[[JsonObject], list[JsonObject]]) -> None:
        super().__init__("CREATE", "pods")
        self._patch_for = patch_for

    def configuration(self) -> dict[str, Any]:
        return {**super().configuration(), "kind": "MutatingWebhookConfiguration"}

    async def _review(self, request: web.BaseRequest) -> web.StreamResponse:
        asked = json.loads(await request.read())["request"]
        answer = {"uid": asked["uid"], "allowed": True}
        if operations := self._patch_for(asked["object"]):
            patch = json.dumps(operations)
            answer |= {"patchType": "JSONPatch", "patch": base64.b64encode(patch.encode()).decode()}
        return web.json_response({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": answer})


@contextmanager
def mutating(scene: Scene, patch_for: Callable[[JsonObject], list[JsonObject]], sample: JsonObject) -> Iterator[None]:
    """Let admission apply the JSON patch of *patch_for* to each new pod. It must change the spec of *sample*."""

    def admitted_spec() -> JsonObject:
        return scene.api.post(PODS, sample, {"dryRun": "All"})["spec"]

    unchanged = admitted_spec()
    with _MutatingWebhook(patch_for) as webhook:
        (configuration,) = scene.create(webhook.configuration())
        try:
            scene.until("pods are changed", lambda: admitted_spec() != unchanged)
            yield
        finally:
            scene.api.delete(object_path(configuration))
            scene.until("pods stay as they are", lambda: admitted_spec() == unchanged)


def renaming(scene: Scene, old: str, new: str) -> AbstractContextManager[None]:
    """Let admission replace the scheduler name *old* by *new*, as some hosted clusters do."""
    patch = [{"op": "replace", "path": "/spec/schedulerName", "value": new}]
    sample = a_pod("dry", schedulerName=old)
    return mutating(scene, lambda pod: patch if pod["spec"]["schedulerName"] == old else [], sample)
