"""`berth operator` needs no restart after an outage of a real API server."""

import pytest
import yaml
from hack.manifests import DEPLOY
from testkit.servers.controlplane import ControlPlane
from testkit.servers.scheduler import SchedulerProcess

pytestmark = [pytest.mark.any_version, pytest.mark.repeated, pytest.mark.timeout(400)]

VERSION = "scheduling.volcano.sh/v1beta1"
GROUPS = f"/apis/{VERSION}/namespaces/default/podgroups"
QUEUES = f"/apis/{VERSION}/queues"


def test_the_queue_counts_the_groups_after_missed_deletions_and_after_a_restore(envtest_assets, tmp_path):
    with ControlPlane(envtest_assets) as plane:
        api = plane.client()
        for definition in yaml.safe_load_all((DEPLOY / "volcano-crds.yaml").read_text("utf-8")):
            api.create(definition)
        api.wait_for(GROUPS, bool, deadline_s=60)

        def create(*names):
            for name in names:
                group = {"apiVersion": VERSION, "kind": "PodGroup", "metadata": {"name": name}}
                api.post(GROUPS, group | {"spec": {"minMember": 1}})

        def wait_counted(count):
            api.wait_for(f"{QUEUES}/default", lambda it: it.get("status", {}).get("inqueue") == count, deadline_s=90)
            operator.check()

        flags = "operator", "--api=volcano", f"--kubeconfig={plane.admin_kubeconfig}"
        with SchedulerProcess(tmp_path, *flags) as operator:
            create("a", "b", "c")
            wait_counted(3)
            plane.back_up_etcd()

            operator.pause()
            plane.restart_apiserver()
            api.wait_for(GROUPS, bool, deadline_s=60)
            for name in "bc":
                api.delete(f"{GROUPS}/{name}")
            plane.compact_etcd()
            plane.restart_apiserver()  # its cache has forgotten the deletions
            operator.resume()
            wait_counted(1)

            plane.restore_etcd()
            api.wait_for(GROUPS, bool, deadline_s=60)
            create("d")
            wait_counted(4)
