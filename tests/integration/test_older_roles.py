"""With the role of an older kube-scheduler, Berth names flags with which it schedules."""

import re

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

pytestmark = pytest.mark.any_version

ROLE = "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:kube-scheduler"
USER = "system:kube-scheduler"


def test_the_flags_of_the_warning_help(envtest_assets, tmp_path, request):
    plane = ControlPlane(envtest_assets)
    plane.add_user(USER)
    with plane:
        scene = Scene(RealCluster(plane), tmp_path)
        request.addfinalizer(scene.close)
        scene.create(a_node("node"))
        for plural in ("devicetaintrules", "resourceslices", "resourceclaims", "deviceclasses"):
            rules = [rule for rule in scene.api.get(ROLE)["rules"] if plural not in rule["resources"]]
            scene.api.patch(ROLE, {"rules": rules})
            advice = f"watch {plural}, or start Berth with "
            stuck = scene.start_scheduler(kubeconfig=plane.kubeconfig_for(USER)).wait_log(advice)
            flags = re.search(f'{advice}([^"\\n]+)', stuck.log_text())[1].split()
            scene.start_scheduler(*flags, kubeconfig=plane.kubeconfig_for(USER))
            scene.create(a_pod(plural))
            assert scene.bound(plural)[plural] == "node"
            scene.close()
