"""The RBAC permissions of the deployed scheduler, and scenarios that use each."""

import re
from collections.abc import Iterator
from contextlib import contextmanager

import msgspec
from testkit.live.deployed import ACCOUNT, SLOW, DeployedScheduler
from testkit.live.device_claims import (
    CLAIMS,
    DRIVER,
    GPU,
    a_device_claim,
    a_device_class,
    a_pod_asking,
    a_slice,
    devices,
    extended_resource_claim,
)
from testkit.live.device_claims import a_pod_with as a_pod_with_devices
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import EVENTS, Scene, condition_of
from testkit.live.shared_nodes import a_filler
from testkit.live.volume_claims import (
    CLASSES,
    VolumeController,
    a_claim,
    a_class,
    a_pod_with,
    a_volume,
    create_volumes,
)
from testkit.servers.audit_log import Audit, Permission
from testkit.servers.client import PODS, ApiClient
from testkit.servers.gates import is_on
from testkit.servers.scheduler import LEADING

from berth.api.json_objects import JsonObject
from berth.kube.caller_tokens import UserInfo, audiences_of
from berth.kube.leases import CONTACT_ANNOTATION, Contact

OURS = "berth"
FULL = "0/1 nodes are available: 1 Insufficient cpu."
BIND = Permission("create", "", "pods/binding")
STATUS = Permission("patch", "", "pods/status")
EVENT = Permission("create", "events.k8s.io", "events")
SERIES = Permission("patch", "events.k8s.io", "events")
LEADER_EVENT = Permission("create", "", "events")
ASSIGN_VOLUME = Permission("patch", "", "persistentvolumes")
SELECT = Permission("patch", "", "persistentvolumeclaims")
FINALIZE = Permission("patch", "resource.k8s.io", "resourceclaims")
GIVE = Permission("patch", "resource.k8s.io", "resourceclaims/status")
GIVE_FOR_GOOD = Permission("patch", "resource.k8s.io", "resourceclaims/binding")
CLAIM = Permission("create", "resource.k8s.io", "resourceclaims")
UNCLAIM = Permission("delete", "resource.k8s.io", "resourceclaims")
READ_POD = Permission("get", "", "pods")
EVICT = Permission("delete", "", "pods")
HOLD = Permission("create", "", "pods")  # only in the namespace of placeholders
REVIEW_TOKENS = Permission("create", "authentication.k8s.io", "tokenreviews")
REVIEW_ACCESS = Permission("create", "authorization.k8s.io", "subjectaccessreviews")
TRY_CALLER_POLICY = Permission("create", "", "serviceaccounts/token", "berth-caller")
NEW_LEASE = Permission("create", "coordination.k8s.io", "leases")
READ_LEASE = Permission("get", "coordination.k8s.io", "leases", "berth")
RENEW_LEASE = Permission("update", "coordination.k8s.io", "leases", "berth")
WATCHED = {  # watched resources, by API group
    "": (
        *("pods", "nodes", "namespaces", "services", "replicationcontrollers"),
        *("persistentvolumes", "persistentvolumeclaims"),
    ),
    "apps": ("replicasets", "statefulsets", "daemonsets"),
    "scheduling.k8s.io": ("priorityclasses",),
    "policy": ("poddisruptionbudgets",),
    "storage.k8s.io": ("storageclasses", "csinodes", "csidrivers", "csistoragecapacities", "volumeattachments"),
    "resource.k8s.io": ("resourceclaims", "resourceslices", "deviceclasses", "devicetaintrules"),
}
READS = [
    Permission(verb, group, resource)
    for group, resources in WATCHED.items()
    for resource in resources
    for verb in ("list", "watch")
]
FOR_LEADING = (LEADER_EVENT, NEW_LEASE, READ_LEASE, RENEW_LEASE)
FOR_DEVICES = (FINALIZE, GIVE, GIVE_FOR_GOOD, CLAIM, UNCLAIM)
ALL = [
    BIND,
    STATUS,
    ASSIGN_VOLUME,
    SELECT,
    *FOR_DEVICES,
    EVENT,
    SERIES,
    READ_POD,
    EVICT,
    HOLD,
    REVIEW_TOKENS,
    REVIEW_ACCESS,
    TRY_CALLER_POLICY,
    *FOR_LEADING,
    *READS,
]
NO_REQUESTS = {GIVE_FOR_GOOD}  # the API server asks for it itself, when a status is patched
GATES_OF_RIGHTS = {
    **{permission: "DRADeviceTaintRules" for permission in READS if permission.resource == "devicetaintrules"},
    CLAIM: "DRAExtendedResource",
    UNCLAIM: "DRAExtendedResource",
    GIVE_FOR_GOOD: "DRAResourceClaimGranularStatusAuthorization",
}


def not_used(api: ApiClient) -> set[Permission]:
    """The permissions that this Kubernetes version does not need, because their features are off."""
    return {permission for permission, gate in GATES_OF_RIGHTS.items() if not is_on(api, gate)}


def contested_pod(scene: Scene, running: DeployedScheduler) -> JsonObject:
    """Bind a pod by hand while the scheduler's own binding waits in its rate limiter.

    Returns the pod. The bindings of 24 other pods are ahead of it.
    """
    scene.create(a_node("by-hand", cpu="100m"))  # too small for the scheduler to choose it
    running.process.pause()
    pods = scene.create(*(a_pod(f"web-{i:02}", cpu="200m", schedulerName=OURS) for i in range(25)))
    running.process.resume()
    scene.until("the first pods had their turns", lambda: len(scene.placements()) > SLOW["burst"])
    target = {"apiVersion": "v1", "kind": "Node", "name": "by-hand"}
    body = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": "web-24"}, "target": target}
    scene.api.post(f"{PODS}/web-24/binding", body)
    return pods[24]


def pod_refused_again_and_again(scene: Scene, running: DeployedScheduler) -> JsonObject:
    """Make a pod fail three times for the same reason, so that its event becomes a series."""
    scene.watch_over(running.process)
    scene.create(a_node("tiny", cpu="1", labels={"kind": "tiny"}))
    scene.create(*(a_pod(f"small-{i}", cpu="100m", nodeName="tiny") for i in range(3)))
    (pod,) = scene.create(a_pod("big", cpu="1", nodeSelector={"kind": "tiny"}, schedulerName=OURS))
    # The first event refers to the pod before its status was patched. Only the later ones are equal.
    scene.event("FailedScheduling", pod)
    until_message(scene, "big", "1 Insufficient cpu")
    scene.delete_pod("small-0")
    scene.until("the pod is tried again", lambda: len(scene.events("FailedScheduling", pod)) == 2)
    scene.delete_pod("small-1")
    return pod


def contested_node(scene: Scene) -> tuple[JsonObject, JsonObject]:
    """Create a preemptor and its victim of kube-scheduler's on the only node. Returns them in this order."""
    scene.create(a_node("taken", cpu="1", labels={"kind": "taken"}))
    (low,) = scene.create(a_filler("low", nodeName="taken", terminationGracePeriodSeconds=0))
    (high,) = scene.create(
        a_pod(
            "high",
            cpu="1",
            nodeSelector={"kind": "taken"},
            schedulerName=OURS,
            priorityClassName="system-node-critical",
        )
    )
    return high, low


@contextmanager
def storage(scene: Scene, node: str) -> Iterator[None]:
    """Create the class `there` with a local volume, and the provisioned class `made`. Run a volume controller."""
    scene.create(a_class("there", provisioner="kubernetes.io/no-provisioner"), a_class("made"))
    create_volumes(scene.api, a_volume("disk", "there", node))
    try:
        with VolumeController(scene.api):
            yield
    finally:
        for name in ("there", "made"):
            scene.api.delete(f"{CLASSES}/{name}")


def pod_with_claim(scene: Scene, class_name: str) -> JsonObject:
    """A pod with a claim of a class of `storage`; both are named after the class."""
    _, pod = scene.create(a_claim(class_name, class_name), a_pod_with(class_name, class_name, schedulerName=OURS))
    return pod


@contextmanager
def gpus(scene: Scene, node: str) -> Iterator[None]:
    """Create four devices on a node, and a class that provides an extended resource."""
    with devices(scene, a_device_class("gpu", resource=GPU), a_slice(node, *(f"gpu-{i}" for i in range(4)))):
        yield


def pod_with_device(scene: Scene, name: str) -> JsonObject:
    """A pod with a claim of its name."""
    _, pod = scene.create(a_device_claim(name), a_pod_with_devices(name, name, schedulerName=OURS))
    return pod


def pod_asking_for_device(scene: Scene, name: str) -> JsonObject:
    """A pod that requests the class's extended resource."""
    (pod,) = scene.create(a_pod_asking(name, 1, schedulerName=OURS))
    return pod


def pod_with_left_over_claim(scene: Scene, name: str) -> JsonObject:
    """A pod that requests the extended resource, with an allocated claim left by an earlier attempt."""
    (pod,) = scene.create(a_pod_asking(name, 1, schedulerName=OURS, schedulingGates=[{"name": "test/later"}]))
    scene.create(extended_resource_claim(pod, "left-over"))
    result = {"request": "req", "driver": DRIVER, "pool": "elsewhere", "device": "gpu-0"}
    scene.api.patch(f"{CLAIMS}/left-over/status", {"status": {"allocation": {"devices": {"results": [result]}}}})
    scene.api.patch(f"{PODS}/{name}", {"spec": {"schedulingGates": None}})
    return pod


def series(scene: Scene, pod: JsonObject) -> list[JsonObject]:
    """The series of repeated events."""
    return [event["series"] for event in scene.events("FailedScheduling", pod) if event.get("series")]


def refusal(permission: Permission) -> str:
    """The log message for a collection that the scheduler may not read."""
    place = f"apis/{permission.group}" if permission.group else "api"
    collection = f"{permission.resource}.{permission.group}" if permission.group else permission.resource
    right = f'{permission.verb} resource "{permission.resource}" in API group "{permission.group}" at the cluster scope'
    return (
        f"{permission.verb} /{place}/v1/{permission.resource}: 403 Forbidden: {collection} is forbidden: "
        f'User "{ACCOUNT}" cannot {right}'
    )


def until_message(scene: Scene, name: str, text: str) -> JsonObject:
    """Wait until a pod's condition says *text*."""

    def told() -> JsonObject | None:
        condition = condition_of(scene.pod(name), "PodScheduled")
        return condition if condition and text in condition.get("message", "") else None

    return scene.until(f"pod {name} is told {text!r}", told)


def until_refused(scene: Scene, audit: Audit, mark: int, permission: Permission) -> None:
    """Wait until the API server has denied a request for this permission."""
    nameless = permission._replace(name="")
    scene.until(
        f"{permission} is refused", lambda: 403 in audit.permissions(by=ACCOUNT, since=mark).get(nameless, set())
    )


def leader_events(scene: Scene, running: DeployedScheduler) -> list[JsonObject]:
    """The leader election events of this scheduler."""
    (identity,) = re.findall(f"{LEADING}: (\\S+)", running.process.log_text())
    events = scene.api.items(EVENTS.replace("/default/", "/kube-system/"))
    return [event for event in events if event["reason"] == "LeaderElection" and identity in event["note"]]


def caller_token(api: ApiClient, running: DeployedScheduler) -> str:
    """Return a new token that names the user of *api* to the leader, as a command would request it."""
    annotation = api.get(running.lease)["metadata"]["annotations"][CONTACT_ANNOTATION]
    digest = msgspec.json.decode(annotation, type=Contact).certificate_sha256
    review = api.post("/apis/authentication.k8s.io/v1/selfsubjectreviews", {})
    audiences = audiences_of(digest, msgspec.convert(review["status"]["userInfo"], UserInfo))
    path = "/api/v1/namespaces/kube-system/serviceaccounts/berth-caller/token"
    return str(api.post(path, {"spec": {"audiences": audiences, "expirationSeconds": 600}})["status"]["token"])


def scrape(running: DeployedScheduler, token: str) -> str:
    return ApiClient(f"https://127.0.0.1:{running.port}", token).request("GET", "/metrics")
