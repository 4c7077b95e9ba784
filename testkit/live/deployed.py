"""Applies `deploy/second-scheduler`, and removes single permissions from its service account.

The scheduler runs outside the cluster, with the account's token, the container's arguments and the ConfigMap's
configuration. Only the API server's address and the serving address are added.
"""

import base64
import copy
import subprocess
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import yaml
from testkit.live.scene import Scene
from testkit.servers.audit_log import RECORDED, Permission
from testkit.servers.client import object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import free_ports
from testkit.servers.scheduler import SchedulerProcess

from berth.api.json_objects import JsonObject
from berth.api.placeholders import DEFAULT_NAMESPACE

FOLDER = Path(__file__).parents[2] / "deploy" / "second-scheduler"
ACCOUNT, OPERATOR_ACCOUNT = RECORDED
GROUPS = ["system:serviceaccounts", "system:serviceaccounts:kube-system", "system:authenticated"]
SLOW = {"qps": 5, "burst": 5}  # so that bindings wait for their turn
PLACEHOLDERS = f"/api/v1/namespaces/{DEFAULT_NAMESPACE}/pods"
_REVIEWS = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
_READER = Permission("get", "", "configmaps", "extension-apiserver-authentication")


def manifests() -> list[JsonObject]:
    """The objects of all files."""
    texts = [path.read_text(encoding="utf-8") for path in sorted(FOLDER.glob("*.yaml"))]
    return [document for text in texts for document in yaml.safe_load_all(text)]


def manifest(kind: str, name: str = "") -> JsonObject:
    """The one object of a kind, and of a name where there are several of the kind."""
    (found,) = [each for each in manifests() if each["kind"] == kind and name in ("", each["metadata"]["name"])]
    return found


def permissions_of(role: JsonObject) -> list[Permission]:
    """The single permissions that a role grants."""
    return [
        Permission(verb, group, resource, name)
        for rule in role["rules"]
        for group in rule["apiGroups"]
        for resource in rule["resources"]
        for verb in rule["verbs"]
        for name in rule.get("resourceNames", [""])
    ]


# The role of each permission. Deleting pods is in two roles, and stands here for that of the ClusterRole.
GRANTED = {
    permission: object_path(role)
    for kind in ("Role", "ClusterRole")
    for role in manifests()
    if role["kind"] == kind
    for permission in permissions_of(role)
}


def without(role: JsonObject, permissions: Collection[Permission]) -> JsonObject:
    """Copy a role without the given permissions."""
    left = [each for each in permissions_of(role) if each not in permissions]
    rules = [
        {"verbs": [each.verb], "apiGroups": [each.group], "resources": [each.resource]}
        | ({"resourceNames": [each.name]} if each.name else {})
        for each in left
    ]
    return {**role, "rules": rules}


class Deployed:
    """The manifests in a cluster."""

    def __init__(self, cluster: RealCluster, folder: Path) -> None:
        self._cluster = cluster
        self._folder = folder
        self.api = cluster.api

    def kubectl(self, *arguments: str) -> None:
        program = [str(self._cluster.plane.assets / "kubectl"), f"--cache-dir={self._folder / 'cache'}"]
        command = [*program, f"--kubeconfig={self._cluster.kubeconfig}", *arguments, f"--filename={FOLDER}"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
        assert (done.returncode, done.stderr) == (0, "")

    def token(self, account: str = "berth", namespace: str = "kube-system") -> str:
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"expirationSeconds": 3600}}
        return str(self.api.post(path, body)["status"]["token"])

    def create_scraper(self) -> None:
        """An account that may read metrics, as a monitoring system has one: `default/scraper`."""
        account = {"name": "scraper", "namespace": "default"}
        self.api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account})
        self.api.create(
            {
                "apiVersion": "rbac.authorization.k8s.io/v1",
                "kind": "ClusterRoleBinding",
                "metadata": {"name": "scraper"},
                "roleRef": {
                    "apiGroup": "rbac.authorization.k8s.io",
                    "kind": "ClusterRole",
                    "name": "system:monitoring",
                },
                "subjects": [{"kind": "ServiceAccount", **account}],
            }
        )

    def kubeconfig(self, account: str = "berth") -> Path:
        """Write a kubeconfig for a service account of kube-system."""
        plane = self._cluster.plane
        authority = base64.b64encode(plane.ca_file.read_bytes()).decode()
        content = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "c", "cluster": {"server": plane.server, "certificate-authority-data": authority}}],
            "users": [{"name": "u", "user": {"token": self.token(account)}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
            "current-context": "c",
        }
        path = self._folder / f"{account}.kubeconfig"
        path.write_text(yaml.safe_dump(content), encoding="utf-8")
        return path

    def start(self, scene: Scene, durations: Mapping[str, str] | None = None) -> DeployedScheduler:
        """Run the container's command locally. First delete any lease of an earlier run.

        Args:
            scene: ends it.
            durations: override the configured ones of leader election.
        """
        (port,) = free_ports(1)
        flags, config = self._command(port)
        election = config["leaderElection"]
        election.update(durations or {})
        leases = f"/apis/coordination.k8s.io/v1/namespaces/{election['resourceNamespace']}/leases"
        lease = f"{leases}/{election['resourceName']}"
        if election["resourceName"] in {each["metadata"]["name"] for each in self.api.items(leases)}:
            self.api.delete(lease)
        return DeployedScheduler(scene, scene.launch(*flags, config=config), port, lease)

    def _command(self, port: int) -> tuple[list[str], JsonObject]:
        kubeconfig = str(self.kubeconfig())
        container = manifest("Deployment")["spec"]["template"]["spec"]["containers"][0]
        mount = container["volumeMounts"][0]["mountPath"]
        flags = [flag for flag in container["args"] if flag != f"--config={mount}/config.yaml"]
        assert len(flags) == len(container["args"]) - 1
        outside = [
            f"--authentication-kubeconfig={kubeconfig}",
            f"--authorization-kubeconfig={kubeconfig}",
            "--bind-address=127.0.0.1",
            f"--secure-port={port}",
        ]
        config = yaml.safe_load(manifest("ConfigMap")["data"]["config.yaml"])
        config["clientConnection"] = {"kubeconfig": kubeconfig, **SLOW}
        return [*flags, *outside], config

    @contextmanager
    def lacking(self, scene: Scene, *permissions: Permission) -> Iterator[None]:
        """Remove permissions from one role until the block ends."""
        (path,) = {GRANTED[permission] for permission in permissions}
        whole = self.api.get(path)
        self.api.put(path, without(whole, permissions) | {"metadata": {"name": whole["metadata"]["name"]}})
        scene.until(f"{permissions} are refused", lambda: not any(map(self.may, permissions)))
        try:
            yield
        finally:
            self.api.put(path, _fresh(whole))
            scene.until(f"{permissions} are granted again", lambda: all(map(self.may, permissions)))

    @contextmanager
    def unbound(self, scene: Scene, binding: str) -> Iterator[None]:
        """Remove one RoleBinding until the block ends."""
        path = object_path(manifest("RoleBinding", binding))
        whole = self.api.get(path)
        self.api.delete(path)
        scene.until("the configmap is refused", lambda: not self.may(_READER))
        try:
            yield
        finally:
            self.api.create(_fresh(whole))
            scene.until("the configmap is granted again", lambda: self.may(_READER))

    def may(self, permission: Permission) -> bool:
        """Ask the API server whether the account has a permission."""
        resource, _, subresource = permission.resource.partition("/")
        attributes = {
            "verb": permission.verb,
            "group": permission.group,
            "resource": resource,
            "subresource": subresource,
        }
        namespace = DEFAULT_NAMESPACE if permission == Permission("create", "", "pods") else "kube-system"
        attributes |= {"name": permission.name, "namespace": namespace if resource != "nodes" else ""}
        review = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SubjectAccessReview",
            "spec": {"user": ACCOUNT, "groups": GROUPS, "resourceAttributes": attributes},
        }
        return bool(self.api.post(_REVIEWS, review)["status"]["allowed"])


class DeployedScheduler:
    """The scheduler, running under its service account."""

    def __init__(self, scene: Scene, process: SchedulerProcess, port: int, lease: str) -> None:
        self.scene = scene
        self.process = process
        self.port = port
        self.lease = lease


def _fresh(item: JsonObject) -> JsonObject:
    """Prepare an object for an unconditional write."""
    clean = copy.deepcopy(item)
    for field in ("resourceVersion", "uid", "creationTimestamp", "managedFields"):
        clean["metadata"].pop(field, None)
    return clean
