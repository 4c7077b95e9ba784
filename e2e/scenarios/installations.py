"""The three ways to run Berth in a cluster. Each follows the steps of its page in ``docs/operate/``."""

import abc
import os

import msgspec
import yaml
from e2e.helm import CHART
from e2e.scenarios import cluster
from e2e.scenarios.cluster import Object, get, helm, is_ready, kubectl, name_of, node_of, on_node, until

from berth.api.meta import ObjectMeta
from berth.api.placeholders import placeholder_for
from berth.api.pod import Container, Pod, PodSpec

RELEASE = "berth-e2e"
PLACEHOLDERS = f"{RELEASE}-placeholders"
SCRAPER = "berth-e2e-prometheus"
MANIFEST = "/etc/kubernetes/manifests/kube-scheduler.yaml"
SAVED_MANIFEST = "/etc/kubernetes/kube-scheduler.yaml"
CONFIG_FILE = "/etc/kubernetes/berth.yaml"
STATIC_PODS = "--selector=component=kube-scheduler"
WAIT = ("--wait", f"--timeout={cluster.PATIENCE_S}s")


class Installation(abc.ABC):
    scheduler_name = "default-scheduler"
    lease = "kube-scheduler"
    selector = f"--selector=app.kubernetes.io/instance={RELEASE}"

    def __init__(self) -> None:
        self.image = os.environ["IMAGE"]

    @abc.abstractmethod
    def install(self) -> None: ...

    @abc.abstractmethod
    def remove(self) -> None: ...

    def pods(self) -> list[Object]:
        return [pod for pod in get("pods", self.selector) if pod["spec"]["containers"][0]["image"] == self.image]

    def holder(self) -> str:
        """The holder of the lease: a host name, an underscore, and a UUID of the process. Empty if there is none."""
        return "".join(lease["spec"].get("holderIdentity", "") for lease in get("lease", self.lease))

    def leader(self) -> Object:
        """Wait until a pod of Berth is ready and holds the lease."""

        def leading() -> Object | None:
            host = self.holder().partition("_")[0]
            return next((pod for pod in self.pods() if is_ready(pod) and hostname(pod) == host), None)

        return until("Berth leads", leading)

    def wait_for_holder_after(self, holder: str) -> None:
        until("the lease has a new holder", lambda: self.holder() not in ("", holder))


def hostname(pod: Object) -> str:
    return node_of(pod) if pod["spec"].get("hostNetwork") else name_of(pod)


def control_plane_node() -> str:
    (node,) = get("nodes", "--selector=node-role.kubernetes.io/control-plane")
    return name_of(node)


class Chart(Installation):
    mode: str
    placeholder_namespace = ""

    def values(self) -> list[str]:
        repository, _, tag = self.image.rpartition(":")
        values = f"image.repository={repository},image.tag={tag},metrics.scraper.serviceAccount={SCRAPER}"
        return [f"--set-string=mode={self.mode},{values}"]

    def install(self) -> None:
        helm("install", RELEASE, str(CHART), *self.values(), *WAIT)

    def settle(self) -> None:
        """Wait until the two replicas are ready, and older ones are gone."""
        until("two replicas are ready", lambda: [is_ready(pod) for pod in self.pods()] == [True, True])

    def remove(self) -> None:
        helm("uninstall", RELEASE, "--cascade=foreground", *WAIT)
        kinds = "all,configmaps,serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings,pdb"
        kinds += ",namespaces,validatingadmissionpolicies,validatingadmissionpolicybindings"
        until("no object of the chart is left", lambda: not get(kinds, self.selector))


class Second(Chart):
    """The chart, beside kube-scheduler."""

    mode = "second"
    scheduler_name = lease = RELEASE
    placeholder_namespace = PLACEHOLDERS

    def remove(self) -> None:
        """Leave a placeholder behind, as a killed leader would. It must go with the release."""
        kubectl("scale", f"deployment/{RELEASE}", "--replicas=0")
        until("the replicas are gone", lambda: not self.pods())
        spec = PodSpec(scheduler_name=self.scheduler_name, containers=(Container(image=self.image),))
        pod = Pod(metadata=ObjectMeta(namespace="default", name="left"), spec=spec)
        left = placeholder_for(pod, "node", {}, [], namespace=PLACEHOLDERS, scheduler_name="default-scheduler")
        text = msgspec.json.encode({"apiVersion": "v1", "kind": "Pod", **msgspec.to_builtins(left)}).decode()
        kubectl("create", "--filename=-", namespace=PLACEHOLDERS, stdin=text)
        super().remove()
        assert get("namespace", PLACEHOLDERS) == []
        kubectl("delete", "lease", self.lease)


class Replacement(Chart):
    """The chart, with kube-scheduler stopped."""

    mode = "replacement"

    def install(self) -> None:
        cluster.require_node_access()
        super().install()
        on_node(control_plane_node(), f"mv {MANIFEST} {SAVED_MANIFEST}")
        until("kube-scheduler is gone", lambda: not get("pods", STATIC_PODS))

    def remove(self) -> None:
        node = control_plane_node()
        on_node(node, f"mv {SAVED_MANIFEST} {MANIFEST}")
        kubectl("scale", f"deployment/{RELEASE}", "--replicas=0")
        until("kube-scheduler leads again", lambda: self.holder().startswith(f"{node}_"))
        super().remove()


class Absent(Installation):
    """kube-scheduler alone, for the scenarios that install Berth themselves."""

    def install(self) -> None:
        pass

    def remove(self) -> None:
        pass


class StaticPod(Installation):
    """kubeadm's manifest of kube-scheduler, with Berth's image."""

    selector = STATIC_PODS

    def __init__(self, config: str = "") -> None:
        """*config* is the text of a configuration file. kubeadm's manifest has none."""
        super().__init__()
        self._config = config

    def install(self) -> None:
        cluster.require_node_access()
        node = control_plane_node()
        holder = self.holder()
        manifest = yaml.safe_load(on_node(node, f"tee {SAVED_MANIFEST} <{MANIFEST}"))
        container = manifest["spec"]["containers"][0]
        container |= {"image": self.image, "securityContext": {"runAsUser": 0}}
        if self._config:
            on_node(node, f"cat >{CONFIG_FILE}", self._config)
            container["command"].append(f"--config={CONFIG_FILE}")
            container["volumeMounts"].append({"name": "config", "mountPath": CONFIG_FILE, "readOnly": True})
            manifest["spec"]["volumes"].append({"name": "config", "hostPath": {"path": CONFIG_FILE, "type": "File"}})
        on_node(node, f"cat >{SAVED_MANIFEST}.new; mv {SAVED_MANIFEST}.new {MANIFEST}", yaml.safe_dump(manifest))
        self.wait_for_holder_after(holder)

    def remove(self) -> None:
        holder = self.holder()
        on_node(control_plane_node(), f"mv {SAVED_MANIFEST} {MANIFEST}")
        self.wait_for_holder_after(holder)
        until("Berth is gone", lambda: not self.pods())
