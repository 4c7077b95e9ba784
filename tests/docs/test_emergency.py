"""The commands of "Stop Berth in an emergency" work as written, on a real API server with the chart installed."""

import json
import re

import msgspec
import pytest
import yaml
from e2e import pages
from e2e.admin_shell import AdminShell
from e2e.pages import emergency_scripts
from hack.manifests import DEPLOY
from testkit.gpu_teams import queue
from testkit.live.deployed import PLACEHOLDERS, Deployed
from testkit.live.manifests import a_pod
from testkit.live.permissions import until_message
from testkit.live.quotas import a_gpu_node, a_team_pod
from testkit.live.scene import condition_of
from testkit.servers.client import PODS, ApiClient, ApiError
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.api.json_objects import merge_patch
from berth.api.placeholders import DEFAULT_NAMESPACE, placeholder_for
from berth.api.pod import Pod
from berth.core.framework.preemption.eligibility import UNDELETABLE

pytestmark = pytest.mark.timeout(300)

INSTALL = "helm install berth charts/berth --namespace kube-system --disable-openapi-validation"
VALUES = "quotas.from=Volcano,volcanoProfile=true,namespaceLabel.enforce=true,packing.moves.enabled=true"
DEPLOYMENT = "/apis/apps/v1/namespaces/kube-system/deployments/berth"
QUEUES = "/apis/scheduling.volcano.sh/v1beta1/queues"
STOPPED = "an administrator has stopped the evictions of Berth"
UPGRADE = emergency_scripts("Send new pods to kube-scheduler")[-1].strip()


class Operator(AdminShell):
    def client_of(self, account, namespace="kube-system"):
        token = Deployed(self.cluster, self.folder).token(account, namespace)
        return ApiClient(self.cluster.plane.server, token, ca_file=self.cluster.plane.ca_file)

    def disruptions(self):
        """The status of each pod's DisruptionTarget condition, and whether the pod is being deleted."""
        return {
            pod["metadata"]["name"]: (condition["status"], "deletionTimestamp" in pod["metadata"])
            for pod in self.api.items(PODS)
            if (condition := condition_of(pod, "DisruptionTarget"))
        }


@pytest.fixture(scope="module")
def cluster(envtest_assets, tmp_path_factory):
    """A control plane of its own, because the page's policy would stop the evictions of other tests."""
    with ControlPlane(envtest_assets) as plane:
        operator = Operator(RealCluster(plane), tmp_path_factory.mktemp("installation"))
        operator.run(f"{INSTALL} --set {VALUES}")
        operator.api.wait_for(QUEUES, bool, deadline_s=60)
        operator.create(queue("borrower", deserved=0), queue("owner", deserved=8))
        yield operator.cluster


@pytest.fixture
def operator(cluster, tmp_path):
    scene = Operator(cluster, tmp_path)
    yield scene
    scene.close()
    scene.api.wipe()


def queued(name, queue_name, gpus):
    pod = a_team_pod("default", name, gpus, schedulerName="berth")
    return merge_patch(pod, {"metadata": {"annotations": {"scheduling.volcano.sh/queue-name": queue_name}}})


def borrow_all_gpus(operator):
    operator.create(a_gpu_node("node"), queued("first", "borrower", 4), queued("second", "borrower", 4))
    operator.start_berth(f"--placeholder-namespace={DEFAULT_NAMESPACE}")
    operator.bound("first", "second")


def until_both_are_evicted(operator):
    evicted = {"first": ("True", True), "second": ("True", True)}
    operator.until("both victims are marked and deleted", lambda: operator.disruptions() == evicted)


def refusal(request, *arguments):
    """The API server's message if it refuses a request, and otherwise an empty string."""
    try:
        request(*arguments)
    except ApiError as error:
        return str(error)
    return ""


def refusal_to_evict(client, name):
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    return refusal(client.post, f"{PODS}/{name}/eviction", eviction, {"dryRun": "All"})


def create_placeholder(operator):
    pod = msgspec.convert(a_pod("web", schedulerName="berth"), Pod)
    made = placeholder_for(pod, "node", {}, (), namespace=DEFAULT_NAMESPACE, scheduler_name="default-scheduler")
    return operator.api.post(PLACEHOLDERS, json.loads(msgspec.json.encode(made)))["metadata"]["name"]


def test_stop_reclaim_for_one_queue(operator):
    stop, undo = (script.replace("QUEUE", "borrower") for script in emergency_scripts("Stop reclaim for one queue"))
    borrow_all_gpus(operator)
    operator.run(stop)
    operator.create(queued("due", "owner", 8))
    until_message(operator, "due", "reclaimable: false")
    assert operator.disruptions() == {}
    operator.run(undo)
    until_both_are_evicted(operator)


def test_stop_all_evictions(operator):
    stop, undo = emergency_scripts("Stop all evictions")
    borrow_all_gpus(operator)
    operator.run("helm template gpus charts/berth --namespace default | kubectl apply --validate=false --filename -")
    operator.run(stop)
    berth = operator.client_of("berth")
    operator.until("the policy is in force", lambda: STOPPED in refusal_to_evict(berth, "first"))
    operator.run(UPGRADE)

    operator.create(queued("due", "owner", 8))
    until_message(operator, "due", UNDELETABLE)
    assert set(operator.disruptions().values()) == {("False", False)}
    assert "nominatedNodeName" not in operator.pod("due")["status"]
    operator.until("the placeholders are deleted", lambda: not operator.api.items(PLACEHOLDERS))
    refused = refusal(berth.delete, f"{PLACEHOLDERS}/{create_placeholder(operator)}")
    assert not refused or "404 NotFound" in refused  # the scheduler may delete the orphan first, with the same account
    assert STOPPED in refusal_to_evict(operator.client_of("berth-moves"), "first")
    assert STOPPED in refusal(operator.client_of("gpus-berth", "default").delete, f"{PODS}/first")
    assert refusal_to_evict(operator.api, "first") == ""

    operator.run(undo)
    until_both_are_evicted(operator)


def test_no_policy_is_created_if_no_berth_is_found(operator):
    done = operator.attempt(emergency_scripts("Stop all evictions")[0].replace("name=berth", "name=renamed"))
    assert done.returncode != 0
    assert "found no Deployment of Berth" in done.stderr


@pytest.mark.parametrize("folder", ["second-scheduler", "replacement"])
def test_the_selector_finds_the_deployments_of_the_plain_manifests(folder):
    manifests = yaml.load_all((DEPLOY / folder / "berth.yaml").read_text("utf-8"), yaml.CSafeLoader)
    (labels,) = [each["metadata"]["labels"] for each in manifests if each["kind"] == "Deployment"]
    assert (
        f"--selector app.kubernetes.io/name={labels['app.kubernetes.io/name']} "
        in emergency_scripts("Stop all evictions")[0]
    )


def test_send_new_pods_to_kube_scheduler(operator):
    lift, undo = emergency_scripts("Send new pods to kube-scheduler")
    labels = {"berth.dev/scheduler": "berth"}
    operator.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team", "labels": labels}})
    has_mutating_policies = operator.attempt("kubectl get mutatingadmissionpolicybindings").returncode == 0

    def goes_to_kube_scheduler():
        done = operator.attempt("kubectl --namespace team run web --image web --dry-run=server --output yaml")
        assert done.returncode == 0 or "Berth must schedule" in done.stderr
        return "schedulerName: default-scheduler" in done.stdout

    operator.until("the policies are in force", lambda: not goes_to_kube_scheduler())
    assert (operator.attempt(lift).returncode == 0) == has_mutating_policies
    operator.until("the policies are lifted", goes_to_kube_scheduler)
    operator.run(undo)
    operator.until("the policies are restored", lambda: not goes_to_kube_scheduler())


def waiting_pods_script(page, heading, source):
    """The function for waiting pods, with its lookup of the profiles in *source*, and a section's call as a dry run."""
    listing = pages.section("operate/emergency.md", "List Berth's waiting pods")
    lookup, *definition, _ = pages.blocks(listing)[0].splitlines()
    if source not in lookup:
        (lookup,) = re.findall(r"`(config=.*?)`", listing.rpartition("```")[2])
    text = "".join(pages.blocks(pages.section(f"operate/{page}", heading)))
    (command,) = re.findall(r"^waiting_pods .*$", text, re.MULTILINE)
    command = command.replace("delete --namespace team-a", "delete --dry-run=server")
    return "\n".join([lookup, *definition, f"{command} --output name"])


@pytest.mark.parametrize(
    "place",
    [
        ("emergency.md", "List Berth's waiting pods", "configmap"),
        ("rollout.md", "Run a second scheduler for one namespace", "configmap"),
        ("install.md", "Remove", "configmap"),
        ("replace.md", "Roll back", "scheduler.yaml"),
    ],
    ids=" ".join,
)
def test_a_rollback_selects_the_waiting_pods_of_berths_profiles_and_no_others(operator, tmp_path, place):
    script = waiting_pods_script(*place)
    schedulers = ("berth", "volcano", "packing", "default-scheduler", "third")
    operator.create(*(a_pod(name, schedulerName=name) for name in schedulers))
    operator.create(a_pod("placed", schedulerName="berth", nodeName="node"))

    def selected(release):
        """The pods that the commands select for a release's ConfigMap, or for a file with its configuration."""
        file = tmp_path / "scheduler.yaml"
        save = f"kubectl -n kube-system get configmap {release} -o jsonpath='{{.data.config\\.yaml}}' >{file}"
        adapted = script.replace("configmap berth", f"configmap {release}").replace("scheduler.yaml", str(file))
        # An interactive shell continues after a failed lookup.
        return operator.attempt(f"set +e\n{save}\n{adapted}").stdout.replace("pod/", "").split()

    def selected_with(release, *profiles):
        config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
        text = yaml.safe_dump(config | ({"profiles": list(profiles)} if profiles else {}), default_flow_style=True)
        (tmp_path / "config.yaml").write_text(f"# in flow style\n{text}", "utf-8")
        operator.run(f"kubectl -n kube-system create configmap {release} --from-file {tmp_path}/config.yaml")
        try:
            return selected(release)
        finally:
            operator.run(f"kubectl -n kube-system delete configmap {release}")

    assert selected("berth") == ["berth", "volcano"]
    assert selected("missing") == []
    assert selected_with("no-profiles") == []
    assert selected_with("unnamed-profile", {}) == []
    packing = {"schedulerName": "packing", "pluginConfig": [{"name": "Own", "args": {"schedulerName": "third"}}]}
    assert selected_with("replacement", {"schedulerName": "default-scheduler"}, packing) == ["packing"]


def test_stop_berth(operator):
    stop, undo = emergency_scripts("Stop Berth")
    create_placeholder(operator)
    operator.run(stop)
    assert (operator.api.get(DEPLOYMENT)["spec"]["replicas"], operator.api.items(PLACEHOLDERS)) == (0, [])
    operator.run(undo)
    assert operator.api.get(DEPLOYMENT)["spec"]["replicas"] == 2
    operator.run(stop)
    operator.run(UPGRADE)
    assert operator.api.get(DEPLOYMENT)["spec"]["replicas"] == 2
