"""Which upgrades wait for the check of the configuration. No pod starts here, as in a cluster without a scheduler."""

import subprocess

import pytest
from e2e import helm
from testkit.servers.controlplane import ControlPlane

pytestmark = pytest.mark.any_version

VALID = "--set=config.percentageOfNodesToScore=50"
CHANGED = "--set=config.percentageOfNodesToScore=60"


@pytest.fixture(scope="module")
def plane(envtest_assets):
    with ControlPlane(envtest_assets) as started:
        yield started


class Release:
    """A release with a custom configuration, in a namespace of its name."""

    def __init__(self, plane, name, *flags):
        self.api = plane.client()
        self._name = name
        self._flags = f"--kubeconfig={plane.admin_kubeconfig}", f"--namespace={name}"
        self._values = f"--set=fullnameOverride=berth,rbac.create=false,image.repository={name}", VALID, *flags
        installed = self.upgrade("--install", "--create-namespace")
        assert installed.returncode == 0, installed.stderr

    def helm(self, verb, *flags):
        command = helm.find(), verb, self._name, *flags, *self._flags, "--timeout=1s"
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def upgrade(self, *flags):
        return self.helm("upgrade", helm.CHART, "--disable-openapi-validation", *self._values, *flags)

    def path(self, version, plural):
        return f"/{version}/namespaces/{self._name}/{plural}"

    def config_map(self):
        return self.api.get(self.path("api/v1", "configmaps/berth"))

    def jobs(self):
        return self.api.items(self.path("apis/batch/v1", "jobs"))


def test_files_stay_until_the_check_has_passed_and_the_ways_out_need_no_pod(plane):
    release = Release(plane, "second", "--set=plugins.files.mine\\.py=pass")
    before = release.config_map()
    assert release.upgrade("--set=replicaCount=0").returncode == 0
    assert release.jobs() == []

    release.api.patch(release.path("api/v1", "serviceaccounts/berth"), {"imagePullSecrets": [{"name": "login"}]})
    assert "berth-check-config" in release.upgrade(CHANGED).stderr
    assert release.config_map()["data"] == before["data"]
    (job,) = release.jobs()
    assert [owner["uid"] for owner in job["metadata"]["ownerReferences"]] == [before["metadata"]["uid"]]
    assert job["spec"]["template"]["spec"]["imagePullSecrets"] == [{"name": "login"}]

    assert release.upgrade(CHANGED, "--set=checkConfig=false").returncode == 0
    assert release.config_map()["data"] != before["data"]
    assert release.helm("rollback", "2").returncode == 0
    assert release.config_map()["data"] == before["data"]
    assert release.helm("uninstall").returncode == 0


@pytest.mark.parametrize("flag", ["image.tag=next", "extraArgs={--feature-gates=A=true}", "plugins.configMap=more"])
def test_unchanged_files_are_checked_if_their_surroundings_change(flag, plane):
    release = Release(plane, flag.partition("=")[0].replace(".", "-").lower())
    assert "berth-check-config" in release.upgrade(f"--set={flag}").stderr


def test_a_replacement_is_checked_only_while_a_replica_can_place_the_pod(plane):
    release = Release(plane, "replacement", "--set=mode=replacement")
    repaired = release.upgrade(CHANGED)
    assert (repaired.returncode, release.jobs()) == (0, [])
    assert "the configuration was not checked" in repaired.stdout

    status = release.path("apis/apps/v1", "deployments/berth/status")
    release.api.patch(status, {"status": {"replicas": 2, "readyReplicas": 1}})
    assert "berth-check-config" in release.upgrade().stderr
