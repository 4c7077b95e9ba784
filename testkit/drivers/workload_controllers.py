"""A cluster in memory with running controllers, in virtual time. It has no API server, scheduler or kubelet."""

from datetime import UTC, datetime, timedelta
from itertools import count

from berth.api.json_objects import JsonObject, items, replaced, rfc3339, section
from berth.simulated.controllers.controllers import Controllers
from berth.simulated.controllers.plan import Step
from berth.simulated.controllers.state import Id, id_of

MAX_PLANS = 2000


class ControlledObjects:
    """Applies the controllers' plans like an API server.

    Attributes:
        stops_slowly: True if a deleted pod stays until `stop`.
    """

    def __init__(self, *, stops_slowly: bool = False) -> None:
        self.now = datetime(2026, 1, 1, tzinfo=UTC)
        self.objects: dict[Id, JsonObject] = {}
        self.events: list[str] = []
        self.stops_slowly = stops_slowly
        self._controllers = Controllers()
        self._uids = count(1)

    def create(self, kind: str, obj: JsonObject) -> JsonObject:
        metadata = {"namespace": "default", **obj["metadata"], "uid": f"uid-{next(self._uids)}", "generation": 1}
        if kind in ("Node", "PersistentVolume", "StorageClass"):
            del metadata["namespace"]
        obj = {**obj, "metadata": {**metadata, "creationTimestamp": rfc3339(self.now), "resourceVersion": "1"}}
        assert id_of(kind, obj) not in self.objects, f"{id_of(kind, obj)} exists"
        return self._keep(kind, obj)

    def _keep(self, kind: str, obj: JsonObject) -> JsonObject:
        self.objects[id_of(kind, obj)] = obj
        self._controllers.observe(kind, obj)
        return obj

    def change(self, kind: str, name: str, path: str, value: object) -> None:
        """Change one field of the spec or the metadata."""
        obj = replaced(self.get(kind, name), tuple(path.split(".")), value)
        if path.startswith("spec"):
            obj = replaced(obj, ("metadata", "generation"), obj["metadata"]["generation"] + 1)
        self._keep(kind, obj)

    def delete(self, kind: str, name: str, *finalizers: str) -> None:
        obj = self.get(kind, name)
        obj = replaced(obj, ("metadata", "finalizers"), [*items(obj["metadata"], "finalizers"), *finalizers])
        self._delete(kind, obj)

    def _delete(self, kind: str, obj: JsonObject) -> None:
        if items(obj["metadata"], "finalizers") or (kind == "Pod" and self.stops_slowly):
            self._keep(kind, replaced(obj, ("metadata", "deletionTimestamp"), rfc3339(self.now)))
        else:
            self._remove(kind, obj)

    def _remove(self, kind: str, obj: JsonObject) -> None:
        del self.objects[id_of(kind, obj)]
        self._controllers.observe(kind, obj, gone=True)

    def settle(self) -> None:
        """Run the controllers until they have nothing to do."""
        for _ in range(MAX_PLANS):
            plan = self._controllers.next(self.now)
            if plan is None:
                return
            for step in plan.steps:
                self._do(step)
        raise AssertionError("the controllers come to no end")

    def _do(self, step: Step) -> None:
        kept = self.objects.get(id_of(step.kind, step.obj))
        if step.kind == "Event":
            self.events.append(step.obj["message"])
        elif step.verb == "create":
            self.create(step.kind, step.obj)
        elif kept is None:
            return
        elif step.verb == "update status":
            self._keep(step.kind, {**kept, "status": step.obj["status"]})
        elif step.verb == "update":
            obj = {**step.obj, "status": section(kept, "status")}
            held = items(obj["metadata"], "finalizers") or (step.kind == "Pod" and self.stops_slowly)
            if "deletionTimestamp" in obj["metadata"] and not held:
                self._remove(step.kind, obj)
            else:
                self._keep(step.kind, obj)
        else:
            finalizers = ["foregroundDeletion"] if step.verb == "delete in foreground" else []
            kept = replaced(kept, ("metadata", "finalizers"), [*items(kept["metadata"], "finalizers"), *finalizers])
            self._delete(step.kind, kept)

    def pass_time(self, seconds: float) -> None:
        self.now += timedelta(seconds=seconds)
        self.settle()

    def get(self, kind: str, name: str) -> JsonObject:
        namespace = "" if kind in ("Node", "PersistentVolume", "StorageClass") else "default"
        return self.objects[Id(kind, namespace, name)]

    def all(self, kind: str) -> list[JsonObject]:
        return [obj for key, obj in self.objects.items() if key.kind == kind]

    def names(self, kind: str) -> list[str]:
        return sorted(obj["metadata"]["name"] for obj in self.all(kind))

    def run(self, *names: str, phase: str = "Running") -> None:
        """Set the phase of these pods, or of all pending pods. Then run the controllers."""
        for pod in self.all("Pod"):
            waits = section(pod, "status").get("phase", "Pending") == "Pending"
            if pod["metadata"]["name"] in names or (not names and (waits or phase != "Running")):
                ready = {"type": "Ready", "status": "True" if phase == "Running" else "False"}
                conditions = [{**ready, "lastTransitionTime": rfc3339(self.now)}]
                self._keep("Pod", {**pod, "status": {"phase": phase, "conditions": conditions}})
        self.settle()

    def stop(self) -> None:
        """Remove the pods that are being deleted."""
        for pod in self.all("Pod"):
            if "deletionTimestamp" in pod["metadata"]:
                self._remove("Pod", pod)
        self.settle()

    def finish_rollout(self) -> None:
        """Run and stop pods until nothing changes any more."""
        for _ in range(200):
            before = dict(self.objects)
            self.run()
            self.stop()
            if before == self.objects:
                return
        raise AssertionError("the rollout comes to no end")


def workload(name: str, **spec: object) -> JsonObject:
    """A workload with the API server's defaults, changed by *spec*."""
    template = {
        "metadata": {"labels": {"app": name}},
        "spec": {"containers": [{"name": "main", "image": "one"}]},
    }
    defaults = {
        "replicas": 3,
        "selector": {"matchLabels": {"app": name}},
        "template": template,
        "revisionHistoryLimit": 10,
    }
    return {"metadata": {"name": name}, "spec": {**defaults, **spec}}


IMAGE = "spec.template.spec.containers"


def image(name: str) -> list[JsonObject]:
    """The containers of a template with another image."""
    return [{"name": "main", "image": name}]
