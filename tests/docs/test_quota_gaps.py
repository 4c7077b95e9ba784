"""The manifests of "Gaps in quotas" in docs/operate/security.md close their gaps, on a real API server."""

import re

import pytest
import yaml
from hack.manifests import DEPLOY
from hack.pages.parts.markdown import DOCS
from testkit.gpu_teams import CONFIG
from testkit.live.scene import ALONE, Scene, condition_of
from testkit.quota_gaps import avoiding_all_pods, requesting, two_nodes
from testkit.servers.client import NODES, ApiError, object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.api.json_objects import merge_patch
from berth.testing import an_object

pytestmark = pytest.mark.timeout(300)

TEAMS = "vision", "speech"
QUEUES = "/apis/scheduling.volcano.sh/v1beta1/queues"
NO_BORROWERS = "no other queue runs borrowed pods"


def manifest_in(section, team):
    text = (DOCS / "operate" / "security.md").read_text("utf-8").partition(f"### {section}\n")[2]
    return yaml.safe_load(re.findall(r"```yaml\n(.*?)```", text, re.DOTALL)[0].replace("vision", team))


def documents(path):
    return filter(None, yaml.safe_load_all(path.read_text("utf-8")))


class GuideTeams(Scene):
    """The GPU guide's two teams. Without a kubelet, an evicted pod stays, with its deletion timestamp."""

    def submit(self, team, name, spec):
        spec = {"schedulerName": "volcano", **requesting(), **spec}
        return self.api.create(an_object("v1", "Pod", name, metadata={"namespace": team}, spec=spec))

    def starts(self, team, name, spec):
        pod = self.submit(team, name, spec)
        self.api.wait_for(object_path(pod), lambda found: found["spec"].get("nodeName"), deadline_s=60)

    def waits(self, team, name, spec):
        """Return the scheduler's message about a new pod that does not start."""
        path = object_path(self.submit(team, name, spec))
        condition = self.until(f"{name} is tried", lambda: condition_of(self.api.get(path), "PodScheduled"))
        assert condition["status"] == "False"
        return condition["message"]

    def evicted(self):
        pods = self.api.items("/api/v1/pods")
        return [pod["metadata"]["name"] for pod in pods if "deletionTimestamp" in pod["metadata"]]

    def start_with(self, queues):
        self.create(*two_nodes(), *queues)
        self.start_scheduler(config=yaml.safe_load(CONFIG.read_text("utf-8")) | ALONE)


@pytest.fixture(scope="module")
def cluster(envtest_assets):
    """A control plane of its own, because a ResourceQuota has no effect until its controller has written the status."""
    with ControlPlane(envtest_assets) as plane:
        plane.start_controller_manager("--controllers=resourcequota")
        cluster = RealCluster(plane)
        for each in (*documents(DEPLOY / "volcano-crds.yaml"), *(an_object("v1", "Namespace", t) for t in TEAMS)):
            cluster.api.create(each)
        cluster.api.wait_for(QUEUES, bool, deadline_s=60)
        yield cluster


@pytest.fixture
def teams(cluster, tmp_path):
    scene = GuideTeams(cluster, tmp_path)
    yield scene
    scene.close()
    namespaced = [f"/api/v1/namespaces/{team}/{kind}" for team in TEAMS for kind in ("pods", "resourcequotas")]
    scene.api.wipe([*namespaced, QUEUES, NODES])


def guides_queues():
    return documents(CONFIG.with_name("teams.yaml"))


def limited_queues():
    return [manifest_in("Oversized CPU requests", team) for team in TEAMS]


@pytest.mark.repeated
@pytest.mark.parametrize(
    "blocking", [requesting(cpu="60"), avoiding_all_pods(namespaceSelector={})], ids=["CPU", "anti-affinity"]
)
def test_without_a_remedy_two_gpus_block_both_nodes(teams, blocking):
    teams.start_with(guides_queues())
    teams.starts("vision", "first", blocking)
    teams.starts("vision", "second", blocking)
    assert NO_BORROWERS in teams.waits("speech", "mine", requesting(cpu="8"))
    assert teams.evicted() == []


@pytest.mark.parametrize(
    "oversized", [{"cpu": "60"}, pytest.param({"memory": "480Gi"}, marks=pytest.mark.repeated)], ids=["CPU", "memory"]
)
def test_the_limit_leaves_the_other_team_its_whole_guarantee(teams, oversized):
    teams.start_with(limited_queues())
    teams.starts("vision", "first", requesting(**oversized))
    assert "would exceed its limit" in teams.waits("vision", "second", requesting(**oversized))
    teams.starts("speech", "mine", requesting(8, cpu="64", memory="512Gi"))
    assert teams.evicted() == []


def use_half_of_each_node(teams):
    for node in ("n1", "n2"):
        teams.starts("vision", node, requesting(4, cpu="32") | {"nodeSelector": {"kubernetes.io/hostname": node}})


def test_the_limit_makes_no_guaranteed_job_evictable(teams):
    teams.start_with(limited_queues())
    use_half_of_each_node(teams)
    assert NO_BORROWERS in teams.waits("speech", "mine", requesting(cpu="40"))
    assert teams.evicted() == []


@pytest.mark.repeated
def test_a_guarantee_of_cpu_makes_a_job_with_guaranteed_gpus_evictable(teams):
    teams.start_with(merge_patch(each, {"spec": {"deserved": {"cpu": 48}}}) for each in limited_queues())
    use_half_of_each_node(teams)
    teams.submit("speech", "mine", requesting(cpu="40"))
    teams.until("a pod of vision is evicted", teams.evicted)


@pytest.mark.repeated
def test_with_the_limit_a_team_still_borrows_and_the_other_reclaims(teams):
    teams.start_with(limited_queues())
    teams.starts("vision", "first", requesting(8, cpu="32"))
    teams.starts("vision", "second", requesting(8, cpu="32"))
    teams.submit("speech", "mine", requesting(8, cpu="64"))
    assert len(teams.until("a borrowing pod is evicted", teams.evicted)) == 1


def test_the_resource_quota_confines_anti_affinity_to_the_own_namespace(teams):
    teams.start_with(guides_queues())
    [quota] = teams.create(manifest_in("Anti-affinity across namespaces", "vision"))
    teams.api.wait_for(object_path(quota), lambda found: found["status"].get("used"), deadline_s=60)

    def is_rejected(**scope):
        spec = requesting() | avoiding_all_pods(**scope)
        try:
            teams.api.post("/api/v1/namespaces/vision/pods", an_object("v1", "Pod", "p", spec=spec), {"dryRun": "All"})
        except ApiError as error:
            return f"exceeded quota: {quota['metadata']['name']}" in str(error)
        return False

    teams.until("the API server has seen the quota's status", lambda: is_rejected(namespaceSelector={}))
    assert is_rejected(namespaces=["speech"])
    teams.starts("vision", "first", avoiding_all_pods())
    teams.starts("vision", "second", avoiding_all_pods())
    teams.starts("speech", "mine", requesting(cpu="8"))
    assert teams.evicted() == []
