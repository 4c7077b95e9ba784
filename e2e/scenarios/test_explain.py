"""`berth explain` reaches the leader through a real kubelet, with a client certificate or a token."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from e2e.scenarios.cluster import SYSTEM, Object, condition, kubectl, name_of, until, workers
from e2e.scenarios.installations import Installation, StaticPod, hostname
from e2e.scenarios.workloads import Workloads, container
from testkit.servers.scheduler import COMMAND

from berth.kube.caller_tokens import POLICY_MESSAGE

RBAC = "rbac.authorization.k8s.io/v1"


@pytest.mark.expects("^large: FailedScheduling")
def test_the_leader_explains_a_waiting_pod(berth: Installation, work: Workloads) -> None:
    def create(name: str, cpu_milli: int) -> None:
        work.pod(name, containers=[container() | {"resources": {"requests": {"cpu": f"{cpu_milli}m"}}}])

    create("large", 1_000_000)
    message = until("it was tried", lambda: condition(work.get("pod", "large")[0], "PodScheduled").get("message"))
    found = json.loads(subprocess.check_output([COMMAND, "explain", "large", "-n", work.namespace, "--all", "-ojson"]))
    assert found["source"].startswith(f"the leader {SYSTEM}/{hostname(berth.leader())}; ")
    assert found["source"].endswith("on a copy from the API server"), found["limits"]
    assert found["message"] == message
    assert found["queue"]["attempts"]

    create("smaller", next(each["changes"][0]["to"] for each in found["repairs"] if each["kind"] == "request"))
    work.running("smaller")


@contextmanager
def applied(manifests: str) -> Iterator[None]:
    _kubectl_on(manifests, "apply")
    try:
        yield
    finally:
        _kubectl_on(manifests, "delete")


def _kubectl_on(manifests: str, verb: str) -> None:
    """Without ``--namespace``, because the objects are in several namespaces."""
    subprocess.run(["kubectl", verb, "--filename=-"], input=manifests, text=True, check=True)


def a_binding(name: str, user: str, namespace: str = "") -> Object:
    kind = "Role" if namespace else "ClusterRole"
    return {
        "apiVersion": RBAC,
        "kind": f"{kind}Binding",
        "metadata": {"name": name, "namespace": namespace},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": name},
        "subjects": [{"kind": "User", "name": user}],
    }


def granted(user: str, namespace: str, *rules: Object) -> list[Object]:
    binding = a_binding(f"berth-e2e-{user.rpartition(':')[2]}", user, namespace)
    return [
        {"apiVersion": RBAC, "kind": binding["roleRef"]["kind"], "metadata": binding["metadata"], "rules": rules},
        binding,
    ]


def manifests_for(berth: Installation, namespace: str) -> str:
    """Make ``admin`` an administrator, and ``tenant`` an explainer, which the chart refuses in kube-system."""
    admin, tenant = (f"system:serviceaccount:{namespace}:{name}" for name in ("admin", "tenant"))
    everything = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}
    tokens = {"apiGroups": [""], "resources": ["serviceaccounts/token"], "verbs": ["create"]}
    objects = [
        *granted(admin, "", everything, {"nonResourceURLs": ["*"], "verbs": ["get"]}),
        *granted(tenant, "", {"nonResourceURLs": ["/explain/*"], "verbs": ["get"]}),
        *granted(tenant, namespace, {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}),
        *granted(
            tenant,
            SYSTEM,
            {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["list"]},
            {"apiGroups": [""], "resources": ["pods/portforward"], "verbs": ["get", "create"]},
            {**tokens, "resourceNames": [f"{berth.lease}-caller"]},
        ),
    ]
    printed = []
    if isinstance(berth, StaticPod):  # as docs/operate/replace.md says
        printed = [subprocess.check_output([COMMAND, "doctor", "--rbac", "--placeholder-namespace="], text=True)]
        objects += [a_binding("berth", "system:kube-scheduler", each) for each in ("", SYSTEM)]
    return "\n---\n".join([*printed, *map(json.dumps, objects)])


@pytest.mark.expects("^large: FailedScheduling")
def test_the_leader_answers_an_administrator_and_a_tenant_with_tokens(
    berth: Installation, work: Workloads, tmp_path: Path
) -> None:
    def has_policy() -> bool:
        command = ["kubectl", f"--namespace={SYSTEM}", "create", "token", f"{berth.lease}-caller"]
        return POLICY_MESSAGE in subprocess.run(command, capture_output=True, text=True, check=False).stderr

    def answer_for(account: str) -> Object:
        config = json.loads(kubectl("config", "view", "--minify", "--flatten", "--output=json"))
        config["users"][0]["user"] = {"token": work.kubectl("create", "token", account).strip()}
        (tmp_path / account).write_text(json.dumps(config))
        flags = f"--kubeconfig={tmp_path / account}", f"--namespace={work.namespace}", "--all", "-ojson"
        return dict(json.loads(subprocess.check_output([COMMAND, "explain", "large", *flags])))

    with applied(manifests_for(berth, work.namespace)):
        for account in ("admin", "tenant"):
            work.create("v1", "ServiceAccount", account)
        work.pod("large", containers=[container() | {"resources": {"requests": {"cpu": "1000"}}}])
        until("it was tried", lambda: condition(work.get("pod", "large")[0], "PodScheduled").get("message"))
        until("the policy is in force", has_policy)
        of_admin, of_tenant = answer_for("admin"), answer_for("tenant")
    for found in (of_admin, of_tenant):
        assert found["source"].startswith(f"the leader {SYSTEM}/{hostname(berth.leader())}; "), found["source"]
        assert found["queue"]["attempts"]
    names = [name_of(node) for node in workers()]
    assert any(name in json.dumps(of_admin["nodes"]) for name in names)
    assert not any(name in json.dumps(of_tenant["nodes"]) for name in names)
