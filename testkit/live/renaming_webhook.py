"""An admission webhook that gives new pods of one scheduler name another, as some hosted clusters do."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from aiohttp import web
from testkit.live.manifests import a_pod
from testkit.live.scene import Scene
from testkit.servers.client import PODS, object_path
from testkit.servers.webhook import HoldingWebhook


class _RenamingWebhook(HoldingWebhook):
    def __init__(self, old: str, new: str) -> None:
        super().__init__("CREATE", "pods")
        self._old = old
        self._new = new

    def configuration(self) -> dict[str, Any]:
        return {**super().configuration(), "kind": "MutatingWebhookConfiguration"}

    async def _review(self, request: web.BaseRequest) -> web.StreamResponse:
        if request.transport is not None:
            self._open.add(request.transport)
        asked = json.loads(await request.read())["request"]
        answer = {"uid": asked["uid"], "allowed": True}
        if asked["object"]["spec"]["schedulerName"] == self._old:
            patch = json.dumps([{"op": "replace", "path": "/spec/schedulerName", "value": self._new}])
            answer |= {"patchType": "JSONPatch", "patch": base64.b64encode(patch.encode()).decode()}
        return web.json_response({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": answer})


@contextmanager
def renaming(scene: Scene, old: str, new: str) -> Iterator[None]:
    """Let admission replace the scheduler name *old* by *new*."""

    def admitted_name() -> str:
        return scene.api.post(PODS, a_pod("dry", schedulerName=old), {"dryRun": "All"})["spec"]["schedulerName"]

    with _RenamingWebhook(old, new) as webhook:
        (configuration,) = scene.create(webhook.configuration())
        try:
            scene.until("pods are renamed", lambda: admitted_name() == new)
            yield
        finally:
            scene.api.delete(object_path(configuration))
            scene.until("pods keep their scheduler", lambda: admitted_name() == old)
