"""A reclaim with a capped grace period, with the real API server and Job controller. The test is the kubelet."""

import json

import pytest
from testkit.live.quotas import a_gpu_node, a_quota, a_team_pod, install_quota_crd, quota_profile
from testkit.live.scene import ALONE, Scene
from testkit.servers.client import PODS
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.cli.commands.explain import explain

pytestmark = [pytest.mark.real, pytest.mark.any_version, pytest.mark.timeout(300)]

RBAC = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "tenant", "namespace": "default"}}
TENANT = (
    RBAC | {"kind": "Role", "rules": [{"apiGroups": ["", "batch"], "resources": ["*"], "verbs": ["get", "list"]}]},
    RBAC
    | {
        "kind": "RoleBinding",
        "roleRef": {"kind": "Role", "name": "tenant"},
        "subjects": [{"kind": "User", "name": "tenant"}],
    },
)
BORROWED = "/api/v1/namespaces/secret/pods"


@pytest.fixture
def plane(envtest_assets):
    plane = ControlPlane(envtest_assets)
    plane.add_user("tenant")
    with plane:
        plane.start_controller_manager("--controllers=job")
        yield plane


@pytest.fixture
def scene(plane, tmp_path):
    scene = Scene(RealCluster(plane), tmp_path)
    yield scene
    scene.close()


def a_job(namespace, name, gpus, grace_s=30):
    spec = a_team_pod(namespace, "", gpus, restartPolicy="Never", terminationGracePeriodSeconds=grace_s)["spec"]
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"template": {"spec": spec}}}


def path_of(borrower):
    return f"{BORROWED}/{borrower['metadata']['name']}"


def test_reclaimed_pods_get_the_smaller_period_and_the_tenant_learns_its_end(plane, scene, capsys):
    def borrowers(has):
        found = [pod for pod in scene.api.items(BORROWED) if has(pod)]
        return found if len(found) == 2 else None

    install_quota_crd(scene.api)
    scene.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "secret"}}, *TENANT)
    scene.create(a_gpu_node("n"), a_quota("default", 8), a_quota("secret", 0))
    scene.start_scheduler(config={**ALONE, "profiles": [quota_profile(maxReclaimGracePeriod="10m")]})
    scene.create(a_job("secret", "slow", 4, 86_400), a_job("secret", "quick", 4, 5))
    scene.until("the borrowers are bound", lambda: borrowers(lambda pod: pod["spec"].get("nodeName")))

    scene.create(a_job("default", "mine", 8))
    quick, slow = scene.until("two victims", lambda: borrowers(lambda pod: "deletionTimestamp" in pod["metadata"]))
    assert [pod["metadata"]["deletionGracePeriodSeconds"] for pod in (quick, slow)] == [5, 600]

    scene.api.delete(path_of(quick))  # the next attempt reads the exact time from the remaining victim
    clause = f"waits for evicted pods to end, which may take until {slow['metadata']['deletionTimestamp']}"
    scene.until("the message has the time", lambda: clause in json.dumps(scene.api.items(PODS)))
    assert explain(["job/mine", "--namespace=default", f"--kubeconfig={plane.kubeconfig_for('tenant')}"]) == 0
    answer = " ".join(capsys.readouterr().out.split())
    assert clause in answer
    assert ("secret" in answer, "slow" in answer) == (False, False)

    scene.api.delete(path_of(slow))
    scene.bound(*scene.pending())
