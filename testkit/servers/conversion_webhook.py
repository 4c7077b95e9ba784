"""A conversion webhook for custom resources whose versions have the same fields."""

import json
from typing import Any

from aiohttp import web
from testkit.servers.webhook import HoldingWebhook


class ConversionWebhook(HoldingWebhook):
    """Changes only the `apiVersion` of each object.

    Attributes:
        is_down: if True, every conversion fails.
    """

    def __init__(self) -> None:
        super().__init__("", "")
        self.is_down = False

    def conversion(self) -> dict[str, Any]:
        """The `spec.conversion` of a CustomResourceDefinition that uses this webhook."""
        client = self.configuration()["webhooks"][0]["clientConfig"]
        return {"strategy": "Webhook", "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": client}}

    async def _review(self, request: web.BaseRequest) -> web.StreamResponse:
        review = json.loads(await request.read())
        if self.is_down:
            raise web.HTTPServiceUnavailable
        asked = review.pop("request")
        converted = [obj | {"apiVersion": asked["desiredAPIVersion"]} for obj in asked["objects"]]
        answer = {"uid": asked["uid"], "result": {"status": "Success"}, "convertedObjects": converted}
        return web.json_response(review | {"response": answer})
