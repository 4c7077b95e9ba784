"""An administrator gets the rules of the chart's release from a real API server, although no leader answers."""

import json
import subprocess

import pytest
from e2e import helm
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.cli.commands.explain import explain
from berth.kube.leases import CONTACT_ANNOTATION

pytestmark = pytest.mark.real

LISTS = {"apiGroups": [""], "resources": ["pods", "nodes"], "verbs": ["get", "list"]}


def role_of_lister():
    head = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "lister"}}
    binding = {"roleRef": {"kind": "ClusterRole", "name": "lister"}, "subjects": [{"kind": "User", "name": "lister"}]}
    return {**head, "kind": "ClusterRole", "rules": [LISTS]}, {**head, "kind": "ClusterRoleBinding", **binding}


def lease_of_a_lost_leader():
    contact = {"holder": "gone_1", "port": 10259, "certificateSha256": "0" * 64, "schedulerNames": ["berth"]}
    meta = {"name": "berth", "namespace": "kube-system", "annotations": {CONTACT_ANNOTATION: json.dumps(contact)}}
    spec = {"holderIdentity": "gone_1"}
    return {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": meta, "spec": spec}


def test_the_charts_objects_stand_in_for_the_leader(envtest_assets, tmp_path, capsys):
    def why(user):
        capsys.readouterr()
        assert explain(["urgent", f"--kubeconfig={plane.kubeconfig_for(user)}", "-ojson", "--time=0s"]) == 0
        return json.loads(capsys.readouterr().out)

    plane = ControlPlane(envtest_assets)
    plane.add_user("lister", [])
    with plane:
        values = "--set=preemption=false,heldRoom.forGangsAfter=7s,plugins.configMap=absent"
        flags = f"--kubeconfig={plane.admin_kubeconfig}", "--namespace=kube-system", "--disable-openapi-validation"
        subprocess.run([helm.find(), "install", "berth", helm.CHART, values, *flags], check=True)
        scene = Scene(RealCluster(plane), tmp_path)
        scene.create(*role_of_lister(), lease_of_a_lost_leader(), a_node("n", cpu="2"))
        scene.create(
            {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
        )
        scene.create(a_pod("old", cpu="2", nodeName="n"))
        scene.create(a_pod("urgent", cpu="1", schedulerName="berth", priorityClassName="high"))
        as_admin = why("admin")
        as_lister = why("lister")
    assert "turns preemption off" in as_admin["preemption"]["text"]
    assert as_admin["source"].startswith("the API server, for the Deployment kube-system/berth (without the leader: ")
    assert as_admin["source"].count("without the leader") == 1
    assert as_lister["because"]["kind"] == "no-scheduler"
    assert "Deployment" not in json.dumps(as_lister)
