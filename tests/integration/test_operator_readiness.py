"""The operator's readiness under the chart's account, judged by the chart's own probe."""

import asyncio
import subprocess
import sys
import time
from contextlib import asynccontextmanager

import pytest
from e2e.helm import CHART
from e2e.helm import find as find_helm
from testkit.live.deployed import Deployed
from testkit.servers.client import object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.servers.scheduler import SchedulerProcess

from berth.kube.clock import Clock
from berth.kube.credentials import CredentialKeeper, choose_source
from berth.kube.session import ApiSession
from berth.process.operator.permissions import REQUIRED_BY_API
from berth.process.operator.readiness import ReadinessCheck
from berth.process.runtime.asyncio_tasks import end

pytestmark = pytest.mark.any_version

SPEEDUP = 120  # the minute takes half a second
FAST_CLOCK = Clock(monotonic=lambda: time.monotonic() * SPEEDUP, sleep=lambda time_s: asyncio.sleep(time_s / SPEEDUP))
DEADLINE_S = 60
RBAC = "/apis/rbac.authorization.k8s.io/v1"
ROLE = f"{RBAC}/clusterroles/kube-system:berth:operator"
BINDING = f"{RBAC}/clusterrolebindings/kube-system:berth:operator"
ACCOUNT = {"apiVersion": "v1", "kind": "ServiceAccount"}
ACCOUNT["metadata"] = {"name": "berth-operator", "namespace": "kube-system"}


@pytest.fixture(scope="module")
def cluster(envtest_assets):
    """A control plane of its own, because the tests break the account. The role has no optional feature's rules."""
    with ControlPlane(envtest_assets) as plane:
        helm = [find_helm(), f"--kubeconfig={plane.admin_kubeconfig}", "--namespace=kube-system", "install", "berth"]
        values = "--set=podGroups.volcano=true,podGroups.coscheduling=true"
        subprocess.run([*helm, CHART, values, "--disable-openapi-validation"], check=True)
        yield RealCluster(plane)


class Pod:
    """The operator's container, with its file below *folder*."""

    def __init__(self, cluster, folder):
        deployment = cluster.api.get("/apis/apps/v1/namespaces/kube-system/deployments/berth-operator")
        (self.container,) = deployment["spec"]["template"]["spec"]["containers"]
        self.file = folder / "unready"
        self.kubeconfig = Deployed(cluster, folder).kubeconfig("berth-operator")

    def probe(self):
        """Returns the probe's output if it fails, and None if it passes."""
        _, *arguments, path = self.container["readinessProbe"]["exec"]["command"]
        assert f"--unready-file={path}" in self.container["args"]
        done = subprocess.run([sys.executable, *arguments, self.file], capture_output=True, text=True, check=False)
        return done.stderr if done.returncode else None

    async def probe_once(self, *, is_unready):
        async with asyncio.timeout(DEADLINE_S):
            while self.file.exists() != is_unready:  # noqa: ASYNC110 - a file has no event
                await asyncio.sleep(0.05)
        return self.probe()

    @asynccontextmanager
    async def checked(self):
        """Runs the check with a fast clock. It starts unready, so that a passing probe shows a successful check."""
        self.file.write_text("not checked", "utf-8")
        required = [permission for of_api in REQUIRED_BY_API.values() for permission in of_api]
        async with ApiSession(await CredentialKeeper.open(choose_source(str(self.kubeconfig)))) as session:
            check = asyncio.create_task(ReadinessCheck(session, required, self.file, FAST_CLOCK).run())
            try:
                assert await self.probe_once(is_unready=False) is None
                yield
            finally:
                await end(check)


@pytest.fixture
def pod(cluster, tmp_path):
    return Pod(cluster, tmp_path)


def test_the_container_runs_the_check_and_needs_no_optional_permission(pod, tmp_path):
    assert "livenessProbe" not in pod.container
    assert pod.probe() is None
    pod.file.write_text("not checked", "utf-8")
    flags = *pod.container["args"], "--wait-for-resource-quotas", f"--unready-file={pod.file}"
    with SchedulerProcess(tmp_path, *flags, f"--kubeconfig={pod.kubeconfig}") as operator:
        operator.wait_until("the operator is ready", lambda: not pod.file.exists())


def test_the_permissions_for_owners_are_required_with_their_flag(pod, tmp_path):
    flags = *pod.container["args"], "--groups-for-owners", f"--unready-file={pod.file}"
    with SchedulerProcess(tmp_path, *flags, f"--kubeconfig={pod.kubeconfig}") as operator:
        operator.wait_log("may not list jobs.batch, watch jobs.batch, list statefulsets.apps")


BREAKAGES = {
    "the binding is emptied": (BINDING, "subjects", lambda _: [], "may not list pods, watch pods"),
    "the role allows only reads": (
        ROLE,
        "rules",
        lambda rules: [rule for rule in rules if "patch" not in rule["verbs"]],
        "may not patch podgroups.scheduling.x-k8s.io/status, patch podgroups.scheduling.volcano.sh, patch queues",
    ),
}


@pytest.mark.parametrize(("path", "field", "broken", "cause"), BREAKAGES.values(), ids=BREAKAGES)
async def test_the_pod_is_unready_until_the_permissions_return(path, field, broken, cause, pod, cluster):
    whole = cluster.api.get(path)[field]
    async with pod.checked():
        cluster.api.patch(path, {field: broken(whole)})
        try:
            assert cause in await pod.probe_once(is_unready=True)
        finally:
            cluster.api.patch(path, {field: whole})
        assert await pod.probe_once(is_unready=False) is None


@pytest.mark.repeated  # the API server caches a valid token for 10 seconds
async def test_the_pod_is_unready_after_its_account_is_recreated(pod, cluster):
    async with pod.checked():
        cluster.api.delete(object_path(ACCOUNT))
        cluster.api.create(ACCOUNT)
        assert "401 Unauthorized" in await pod.probe_once(is_unready=True)
