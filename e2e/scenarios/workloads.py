"""The objects of one scenario, in a namespace of its own."""

import contextlib
import json
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from e2e.nodes.images import PAUSE
from e2e.scenarios import cluster
from e2e.scenarios.cluster import Object, condition, is_ready, until

from berth.api.quantity import parse_quantity

OWNER_LABEL = "berth-e2e/scenario"
MOST_PODS_OF_LOAD = 40


class Workloads:
    def __init__(self, namespace: str, scheduler_name: str) -> None:
        self.namespace = namespace
        self.scheduler_name = scheduler_name

    def kubectl(self, *arguments: str) -> str:
        return cluster.kubectl(*arguments, namespace=self.namespace)

    def get(self, *arguments: str) -> list[Object]:
        return cluster.get(*arguments, namespace=self.namespace)

    def create(self, version: str, kind: str, name: str, app: str = "", **fields: object) -> None:
        metadata = {"name": name, "labels": {OWNER_LABEL: self.namespace, "app": app or name}}
        text = json.dumps({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})
        cluster.kubectl("create", "--filename=-", namespace=self.namespace, stdin=text)

    def template(self, app: str, **spec: object) -> Object:
        """A pod template for Berth, with one container that waits."""
        usual = {
            "schedulerName": self.scheduler_name,
            "containers": [container()],
            "automountServiceAccountToken": False,
            "dnsPolicy": "Default",
        }
        return {"metadata": {"labels": {"app": app}}, "spec": usual | spec}

    def pod(self, name: str, app: str = "", **spec: object) -> None:
        self.create("v1", "Pod", name, app, spec=self.template(name, **spec)["spec"])

    def controller(self, kind: str, app: str, replicas: int | None, **spec: object) -> None:
        """Create a Deployment, StatefulSet or DaemonSet."""
        fields = {"selector": {"matchLabels": {"app": app}}, "template": self.template(app, **spec)}
        self.create("apps/v1", kind, app, spec=fields | ({} if replicas is None else {"replicas": replicas}))

    def running(self, app: str, count: int = 1) -> list[Object]:
        """Wait until exactly *count* pods of *app* are ready."""

        def ready() -> list[Object] | None:
            pods = [pod for pod in self.get("pods", f"--selector=app={app}") if is_ready(pod)]
            return pods if len(pods) == count else None

        return until(f"{count} pods of {app} run", ready)

    def waiting(self, name: str) -> str:
        """Wait until the pod says why it is not scheduled. Returns the message."""
        return until(
            f"{name} waits", lambda: str(condition(self.get("pod", name)[0], "PodScheduled").get("message", ""))
        )

    def event(self, pod: str, reason: str) -> Object:
        selector = f"--field-selector=involvedObject.name={pod},reason={reason}"
        return until(f"{pod} has the event {reason}", lambda: self.get("events", selector))[0]

    def preempt(self) -> str:
        """Let the pod ``important`` take the place of the pod ``victim``. Returns their node.

        The victim's priority is below the default, so ordinary pods of the cluster are safe.
        """
        node = cluster.workers()[0]
        large = share_of(node, percent=60)
        self.create("scheduling.k8s.io/v1", "PriorityClass", self.namespace, value=-1000)
        self.pod("victim", priorityClassName=self.namespace, **large)
        self.running("victim")
        self.pod("important", **large)
        return cluster.node_of(self.running("important")[0])

    @contextlib.contextmanager
    def load(self) -> Iterator[None]:
        """Create a pod each second during the block, and one after it. Then wait until all of them run."""
        done = threading.Event()

        def create_pods() -> int:
            count = 0
            while count < MOST_PODS_OF_LOAD and not done.wait(1 if count else 0):
                self.pod(f"load-{count}", "load")
                count += 1
            return count

        with ThreadPoolExecutor(1) as pool:
            created = pool.submit(create_pods)
            try:
                yield
            finally:
                done.set()
        self.pod("load-last", "load")
        self.running("load", created.result() + 1)

    def delete(self) -> None:
        self.kubectl("delete", "deployments,statefulsets,daemonsets,jobs,pods", "--all", "--wait=false")
        until("the pods are gone", lambda: not self.get("pods"))
        kinds = "namespaces,persistentvolumes,storageclasses,priorityclasses"
        self.kubectl("delete", kinds, f"--selector={OWNER_LABEL}={self.namespace}", "--wait=false")


def container(**fields: object) -> Object:
    return {"name": "main", "image": PAUSE, **fields}


def only_on(node: Object) -> Object:
    """The part of a pod's spec that allows only *node*."""
    return {"nodeSelector": {cluster.HOSTNAME: node["metadata"]["labels"][cluster.HOSTNAME]}}


def share_of(node: Object, percent: int) -> Object:
    """The part of a pod's spec that requests a share of the disk of *node*, which other pods hardly request."""
    size = int(parse_quantity(node["status"]["allocatable"]["ephemeral-storage"])) * percent // 100
    return only_on(node) | {"containers": [container(resources={"requests": {"ephemeral-storage": size}})]}
