"""What the chart leaves out if Helm can look at the cluster."""

import subprocess

import pytest
from e2e import helm
from testkit.live.quotas import a_quota
from testkit.servers.client import ApiError
from testkit.servers.controlplane import ControlPlane

pytestmark = pytest.mark.any_version

QUOTAS = "/apis/scheduling.x-k8s.io/v1alpha1/namespaces/default/elasticquotas"
ACCOUNT = {"name": "kube-scheduler-caller", "namespace": "kube-system"}


@pytest.fixture(scope="module")
def api(envtest_assets):
    """A replacement is installed where a static pod's caller account exists."""
    with ControlPlane(envtest_assets) as plane:
        plane.client().create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": ACCOUNT})
        flags = "--set=mode=replacement,quotas.from=ElasticQuota", "--namespace=kube-system"
        command = helm.find(), "install", "berth", helm.CHART, *flags, f"--kubeconfig={plane.admin_kubeconfig}"
        subprocess.run(command, check=True)
        yield plane.client()


def test_a_misspelt_limit_is_rejected(api):
    api.wait_for(QUOTAS, bool)
    misspelt = a_quota("default") | {"spec": {"maximum": {"cpu": "1"}}}
    with pytest.raises(ApiError, match=r'unknown field "spec\.maximum"'):
        api.post(QUOTAS, misspelt, params={"fieldValidation": "Strict"})


def test_a_caller_account_that_exists_keeps_its_owner(api):
    found = api.get("/api/v1/namespaces/kube-system/serviceaccounts/kube-scheduler-caller")
    assert "labels" not in found["metadata"]
