"""The chart in place of Volcano's scheduler. Scheduler and operator run outside, under the chart's accounts."""

import re
import subprocess

import pytest
import yaml
from e2e.helm import CHART
from e2e.helm import find as find_helm
from hack.manifests import DEPLOY
from testkit.live.deployed import ACCOUNT, OPERATOR_ACCOUNT, Deployed, permissions_of
from testkit.live.manifests import a_node
from testkit.live.pod_groups import VolcanoGroups, members
from testkit.live.scene import Scene
from testkit.servers.audit_log import Audit
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

pytestmark = [pytest.mark.any_version, pytest.mark.timeout(300)]

FORM = VolcanoGroups()
QUEUES = f"/apis/{FORM.api_version}/queues"
QUOTAS = "/apis/scheduling.x-k8s.io/v1alpha1/namespaces/default/elasticquotas"


@pytest.fixture
def requests(tmp_path):
    return Audit(tmp_path)


@pytest.fixture
def scene(envtest_assets, requests, tmp_path):
    """A control plane of its own, because other tests take `pg` for the PodGroup of scheduling.x-k8s.io."""
    with ControlPlane(envtest_assets, apiserver_flags=requests.flags) as plane:
        scene = Scene(RealCluster(plane), tmp_path)
        yield scene
        scene.close()


def install_and_start(scene):
    helm = [find_helm(), f"--kubeconfig={scene.cluster.kubeconfig}", "--namespace=kube-system", "install", "berth"]
    values = "--set=quotas.from=Volcano,volcanoProfile=true"
    subprocess.run([*helm, CHART, values, "--disable-openapi-validation"], check=True)
    scene.api.create(yaml.safe_load((DEPLOY / "elasticquotas-crd.yaml").read_text("utf-8")))
    for path in (FORM.path, QUEUES, QUOTAS):
        scene.api.wait_for(path, bool, deadline_s=60)

    def args_and_kubeconfig(name):
        pod = scene.api.get(f"/apis/apps/v1/namespaces/kube-system/deployments/{name}")["spec"]["template"]["spec"]
        return pod["containers"][0]["args"], Deployed(scene.cluster, scene.folder).kubeconfig(pod["serviceAccountName"])

    args, kubeconfig = args_and_kubeconfig("berth-operator")
    scene.launch(*args, "--unready-file=", f"--kubeconfig={kubeconfig}", config=None)  # no file in /dev/shm
    args, kubeconfig = args_and_kubeconfig("berth")
    config = yaml.safe_load(scene.api.get("/api/v1/namespaces/kube-system/configmaps/berth")["data"]["config.yaml"])
    scene.watch_over(scene.start_scheduler(*args, config=config, kubeconfig=kubeconfig))


def until_status(scene, path, **wanted):
    scene.until(f"{path} has {wanted}", lambda: wanted.items() <= scene.api.get(path).get("status", {}).items())


def columns(scene, kind):
    kubectl = [scene.cluster.plane.assets / "kubectl", f"--kubeconfig={scene.cluster.kubeconfig}"]
    text = subprocess.check_output([*kubectl, f"--cache-dir={scene.folder}", "get", kind], text=True)
    head, *rows = text.splitlines()
    return [{it[0]: row[it.start() :].partition(" ")[0] for it in re.finditer(r"\S+", head)} for row in rows]


def test_a_gang_starts_when_its_queue_allows_it(scene, requests):
    install_and_start(scene)
    queue = FORM.queue("team", parent="root", weight=1, capability={"cpu": 2}, dequeueStrategy="traverse", type="kube")
    group = FORM.group("g", 3, queue="team", minResources={"cpu": "3"}, networkTopology={"mode": "soft"})
    quota = {"apiVersion": "scheduling.x-k8s.io/v1alpha1", "kind": "ElasticQuota", "metadata": {"name": "q"}}
    quota["spec"] = {"min": {"cpu": 1}, "max": {"cpu": "1500m"}}
    for path, obj in ((QUEUES, queue), (FORM.path, {**group, "status": {"phase": "Pending"}}), (QUOTAS, quota)):
        assert scene.api.post(path, obj, {"fieldValidation": "Strict"})["spec"] == obj["spec"]
    until_status(scene, f"{FORM.path}/g", phase="Inqueue")  # only now would Volcano's job controller create pods
    until_status(scene, f"{QUEUES}/team", state="Open", inqueue=1)

    scene.create(a_node("a", cpu="8"), *members(FORM, "g", 3, cpu="1", schedulerName="volcano"))
    events = "/apis/events.k8s.io/v1/namespaces/default/events"
    scene.until("the limit is named", lambda: any("of 2 cpu in" in each["note"] for each in scene.api.items(events)))
    assert scene.placements() == {}

    scene.api.patch(f"{QUEUES}/team", {"spec": {"capability": {"cpu": 3}}})
    until_status(scene, f"{FORM.path}/g", phase="Running")
    until_status(scene, f"{QUEUES}/team", running=1, inqueue=0)
    scene.until("3 CPUs", lambda: scene.api.get(f"{QUEUES}/team")["status"].get("allocated", {}).get("cpu") == "3")
    assert len(scene.placements()) == 3
    assert {"STATUS": "Running", "MINMEMBER": "3"}.items() <= columns(scene, "pg")[0].items()
    assert scene.api.get(f"{QUEUES}/team")["status"]["allocated"]["pods"] == "3"
    assert {"NAME": "team", "PARENT": "root", "STATE": "Open"}.items() <= columns(scene, "q/team")[0].items()
    assert [each["metadata"]["name"] for each in scene.api.items(QUEUES)] == ["default", "root", "team"]
    assert "f:state" not in str(scene.api.get(f"{QUEUES}/team")["metadata"]["managedFields"])

    assert [right for right, codes in requests.permissions(by=ACCOUNT).items() if 403 in codes] == []
    role = scene.api.get("/apis/rbac.authorization.k8s.io/v1/clusterroles/kube-system:berth:operator")
    # The log shows a server-side apply as a patch, also if it creates the object.
    granted = {each._replace(name="") for each in permissions_of(role) if each.verb != "create"}
    assert set(requests.permissions(by=OPERATOR_ACCOUNT)) == granted
