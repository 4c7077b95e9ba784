"""The edit that `kubectl why` verifies for a bound pod, applied with kubectl to a real API server and controllers."""

import json
import os
import subprocess

import pytest
from testkit.bound_pods import anti_affinity
from testkit.live.manifests import a_node
from testkit.live.scene import Scene
from testkit.servers.client import PODS
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.worlds import a_workload

from berth.cli.commands.explain import explain

pytestmark = pytest.mark.any_version

ARCH = "kubernetes.io/arch"
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
NO_IMAGE = {"reason": "ErrImagePull", "message": 'failed to pull image "main:1": no match for platform in manifest'}
CONTAINER = {"name": "main", "image": "main:1", "imageID": "", "ready": False, "restartCount": 0}
NOT_PULLED = {"phase": "Pending", "containerStatuses": [{**CONTAINER, "state": {"waiting": NO_IMAGE}}]}
CONTROLLERS = "--controllers=deployment-controller,replicaset-controller,statefulset-controller"

# The workload starts on the first nodes, and the later ones join before the question.
CASES = {
    "a corrected anti-affinity, whose rollout must stop an old pod first": (
        a_workload("Deployment", "web", replicas=3, pod=anti_affinity({"name": "web"}, is_required=True)),
        [a_node("a", cpu="2"), a_node("b", cpu="1500m")],
        [a_node("c")],
        ["a", "b", "c"],
    ),
    "a hard spread instead of a preference": (
        a_workload("Deployment", "web", cpu="100m", replicas=4, pod=anti_affinity({"app": "web"})),
        [a_node("a")],
        [a_node("b")],
        ["a", "a", "b", "b"],
    ),
    "a node selector for a StatefulSet that is stuck": (
        a_workload("StatefulSet", "web", replicas=2, serviceName="web"),
        [a_node("a", cpu="64", labels={ARCH: "arm64"})],
        [a_node("b", labels={ARCH: "amd64"})],
        ["b", "b"],
    ),
}


def settled_pods(api):
    """Play the kubelets for one round. Return the pods if all have a node and a status, or else None."""
    pods = api.items(PODS)
    arm_nodes = {each["metadata"]["name"] for each in api.items("/api/v1/nodes", {"labelSelector": f"{ARCH}=arm64"})}
    is_settled = True
    for pod in pods:
        path = f"{PODS}/{pod['metadata']['name']}"
        node = pod["spec"].get("nodeName")
        has_status = pod["status"]["phase"] == "Running" or "containerStatuses" in pod["status"]
        is_leaving = "deletionTimestamp" in pod["metadata"]
        if is_leaving and node:
            api.delete(path)
        elif node and not has_status:
            api.patch(f"{path}/status", {"status": NOT_PULLED if node in arm_nodes else READY})
        is_settled &= has_status and not is_leaving
    return pods if is_settled else None


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(("workload", "first_nodes", "later_nodes", "places"), CASES.values(), ids=CASES)
def test_the_verified_edit_moves_the_pods(workload, first_nodes, later_nodes, places, envtest_assets, tmp_path, capsys):
    with ControlPlane(envtest_assets) as plane:
        plane.start_controller_manager(CONTROLLERS)
        scene = Scene(RealCluster(plane), tmp_path)

        def started():
            pods = settled_pods(scene.api) or []
            return (len(pods) == len(places) or any(each["status"]["phase"] == "Pending" for each in pods)) and pods

        def is_replaced():
            pods = settled_pods(scene.api) or []
            is_new = old_uids.isdisjoint(each["metadata"]["uid"] for each in pods)
            return is_new and sorted(each["spec"]["nodeName"] for each in pods) == places

        try:
            scene.create(*first_nodes, workload)
            scene.start_scheduler().wait_synced()
            old = scene.until("the first pods", started)
            old_uids = {each["metadata"]["uid"] for each in old}
            scene.create(*later_nodes)
            name = next(each["metadata"]["name"] for each in old if each["spec"]["nodeName"] == "a")
            explain([name, "--no-leader", "--output=json", "--time=100s", f"--kubeconfig={scene.cluster.kubeconfig}"])
            environment = {
                "PATH": f"{envtest_assets}{os.pathsep}{os.environ['PATH']}",
                "HOME": str(tmp_path),
                "KUBECONFIG": str(scene.cluster.kubeconfig),
            }
            for command in json.loads(capsys.readouterr().out)["repairs"][0]["commands"]:
                subprocess.run(["sh", "-c", command], env=environment, check=True)
            scene.until(f"new pods on {places}", is_replaced)
        finally:
            scene.close()
