"""Restores a cluster between specs. Specs that time out skip their own cleanup, and some others leak Queues."""

import contextlib
import time

from e2e.volcano.charts import CONFIG_MAPS
from testkit.servers.client import NODES, ApiClient, ApiError

from berth.api.json_objects import JsonObject

NAMESPACES = "/api/v1/namespaces"
QUEUES = "/apis/scheduling.volcano.sh/v1beta1/queues"
# The specs change these collections outside their own namespaces.
COLLECTIONS = (
    NAMESPACES,
    QUEUES,
    NODES,
    CONFIG_MAPS,
    "/apis/scheduling.k8s.io/v1/priorityclasses",
    "/apis/topology.volcano.sh/v1alpha1/hypernodes",
)
RESTORE_TIMEOUT_S = 120.0  # the namespace controller may need several passes on a busy machine
POLL_S = 1.0  # a namespace takes at least five seconds to disappear


class Baseline:
    """The state of a cluster before the first spec."""

    def __init__(self, api: ApiClient) -> None:
        self._api = api
        self._objects = self._read()

    def restore(self) -> None:
        """Delete new objects, and revert changes to the others.

        Raises:
            TimeoutError: some objects still differ.
        """
        deadline_s = time.monotonic() + RESTORE_TIMEOUT_S
        while changed := [path for path, fields in self._read().items() if fields != self._objects.get(path)]:
            if time.monotonic() > deadline_s:
                raise TimeoutError(f"could not restore {', '.join(changed)}")
            for path in changed:
                # The webhook rejects the deletion of a Queue until its children are gone. The next pass retries it.
                with contextlib.suppress(ApiError):
                    if path in self._objects:
                        self._api.put(path, self._api.get(path) | self._objects[path])
                    else:
                        self._api.delete(path)
            drain_terminating_namespaces(self._api)
            time.sleep(POLL_S)

    def _read(self) -> dict[str, JsonObject]:
        return {
            f"{collection}/{item['metadata']['name']}": {key: item[key] for key in ("spec", "data") if key in item}
            for collection in COLLECTIONS
            for item in self._api.items(collection)
            if (collection, item["metadata"]["name"]) != (QUEUES, "root")  # Volcano's scheduler keeps rewriting it
        }


def drain_terminating_namespaces(api: ApiClient) -> None:
    """Delete pods before the namespace controller does, because it waits 16 seconds if it finds any."""
    for namespace in api.items(NAMESPACES, {"fieldSelector": "status.phase=Terminating"}):
        # A spec deletes its placeholder pods itself, and fails if one of them is already gone.
        api.delete(f"{NAMESPACES}/{namespace['metadata']['name']}/pods", params={"labelSelector": "role!=placeholder"})
