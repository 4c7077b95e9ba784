"""With only the GPU guide's values, a queue protects its namespaces against a tenant with the role edit."""

import json

import pytest
from e2e.admin_shell import AdminShell
from e2e.pages import emergency_scripts
from testkit.gpu_teams import queue
from testkit.live.manifests import a_pod
from testkit.live.mutating_webhook import mutating
from testkit.live.quotas import GPU, QUOTA_API_VERSION, a_gpu_node, a_quota
from testkit.servers.client import PODS, ApiClient, ApiError, object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.api.json_objects import merge_patch
from berth.api.volcano import ADMITTED_ANNOTATION, NAMESPACES_ANNOTATION
from berth.cli.commands.doctor import doctor
from berth.tools.explain.facts.scheduler_name_policy import SENT_TO_ANNOTATION

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

UPGRADE = """helm upgrade --install berth charts/berth --namespace kube-system --disable-openapi-validation \
  --values examples/gpus/values.yaml --set checkConfig=false"""
# No controller aggregates these two roles into the role "edit".
PREPARE = """for role in edit view; do
  kubectl create clusterrolebinding tenant-$role --clusterrole system:aggregate-to-$role --user tenant
done
for name in def default-2 later; do kubectl create namespace $name; done
kubectl create priorityclass high --value 100
kubectl create priorityclass low --value -5
kubectl create priorityclass patient --value 100 --preemption-policy Never"""
QUEUES = "/apis/scheduling.volcano.sh/v1beta1/queues"
LIST = "/api/v1/namespaces/kube-system/serviceaccounts/berth-queue-namespaces"
DEFAULT = "default-scheduler"
SENT = "sent to Berth, or rejected with the line to add"
MUST_SCHEDULE = "Berth must schedule this namespace's pods that request devices or can preempt, but spec."
HAS_NODE = f"{MUST_SCHEDULE}nodeName is node. Remove that field, and select the node with a nodeSelector"


def not_on_berth(scheduler_name):
    return f"{MUST_SCHEDULE}schedulerName is {scheduler_name}. Put this line into the pod's spec: schedulerName: berth"


def asking(limits, count=1, prefix="c"):
    return [{"name": f"{prefix}{number}", "image": "c", "resources": {"limits": limits}} for number in range(count)]


def a_gpu_pod(**spec):
    return a_pod("web", containers=asking({GPU: "1"}), **spec)


def with_metadata(pod, **fields):
    return merge_patch(pod, {"metadata": fields})


class Guide(AdminShell):
    """The queue `team` names the namespace `default`."""

    def __init__(self, cluster, folder):
        super().__init__(cluster, folder)
        self.tenant = ApiClient(self.api.server, cluster.plane.token_of("tenant"), ca_file=cluster.plane.ca_file)
        resources = self.api.get("/apis/admissionregistration.k8s.io/v1")["resources"]
        self.sends_pods = any(each["kind"] == "MutatingAdmissionPolicy" for each in resources)
        self.sent = "berth" if self.sends_pods else not_on_berth(DEFAULT)

    def verdict(self, pod, namespace="default"):
        """The scheduler name that admission gives the tenant's new pod, or the message with which it is rejected."""
        path = f"/api/v1/namespaces/{namespace}/pods"
        try:
            admitted = self.tenant.post(path, with_metadata(pod, namespace=namespace), {"dryRun": "All"})
        except ApiError as error:
            return error.message.rpartition("denied request: ")[2]
        return admitted["spec"]["schedulerName"]

    def until_protected(self, namespace="default", *, is_protected=True):
        wanted = [self.sent, HAS_NODE] if is_protected else [DEFAULT, DEFAULT]
        pods = a_gpu_pod(), a_gpu_pod(nodeName="node")
        self.until(f"{namespace} gives {wanted}", lambda: [self.verdict(pod, namespace) for pod in pods] == wanted)

    def name_namespaces(self, names):
        self.api.patch(f"{QUEUES}/team", {"metadata": {"annotations": {NAMESPACES_ANNOTATION: names}}})

    def doctor_says(self, capsys):
        config = merge_patch(self.config(), {"clientConnection": {"kubeconfig": str(self.cluster.kubeconfig)}})
        (self.folder / "examined.yaml").write_text(json.dumps(config))
        assert doctor([f"--config={self.folder / 'examined.yaml'}"]) == 0
        return capsys.readouterr().out


@pytest.fixture(scope="module")
def installed(envtest_assets, tmp_path_factory):
    plane = ControlPlane(envtest_assets)
    plane.add_user("tenant")
    with plane:
        guide = Guide(RealCluster(plane), tmp_path_factory.mktemp("guide"))
        guide.run(f"{UPGRADE}\n{PREPARE}")
        guide.api.wait_for(QUEUES, bool, deadline_s=60)
        guide.create(queue("team", deserved=8, annotations={NAMESPACES_ANNOTATION: "default,kube-system"}))
        guide.start_berth()
        yield guide
        guide.close()


@pytest.fixture
def guide(installed):
    installed.until_protected()
    return installed


CLAIM = [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]
DAEMON_SET = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "web", "uid": "1", "controller": True}
HUGE_PAGES = {f"hugepages-{number}Mi": "0" for number in range(1, 20_000)}
PODS_OF_TENANT = {
    "a plain pod": (a_pod("web"), DEFAULT),
    "a pod of a third scheduler": (a_pod("web", schedulerName="third"), "third"),
    "the pod of kubectl debug node": (a_pod("web", nodeName="node", hostPID=True), DEFAULT),
    "a pod with no GPUs": (a_pod("web", containers=asking({GPU: "0"})), DEFAULT),
    "a pod with huge pages": (a_pod("web", containers=asking({"cpu": "1", "hugepages-2Mi": "2Mi"})), DEFAULT),
    "a pod of low priority": (a_pod("web", priorityClassName="low"), DEFAULT),
    "a pod that never preempts": (a_pod("web", priorityClassName="patient"), DEFAULT),
    "a pod with a priority and a node": (a_pod("web", priorityClassName="high", nodeName="node"), DEFAULT),
    "a plain pod from a backup": (with_metadata(a_pod("web"), annotations={ADMITTED_ANNOTATION: "team"}), DEFAULT),
    "a pod with a GPU": (a_gpu_pod(), SENT),
    "a pod with a GPU at its start": (a_pod("web", initContainers=asking({GPU: "1"})), SENT),
    "a pod with a claim": (a_pod("web", resourceClaims=CLAIM), SENT),
    "a pod with a priority": (a_pod("web", priorityClassName="high"), SENT),
    "a DaemonSet's pod with a GPU": (with_metadata(a_gpu_pod(), ownerReferences=[DAEMON_SET]), SENT),
    "a pod with a GPU for Berth": (a_gpu_pod(schedulerName="volcano"), "volcano"),
    "a pod with a GPU from a backup": (
        with_metadata(a_gpu_pod(schedulerName="volcano"), annotations={ADMITTED_ANNOTATION: "other"}),
        "volcano",
    ),
    "a pod with a GPU for a third scheduler": (a_gpu_pod(schedulerName="third"), not_on_berth("third")),
    "a pod with a GPU and a node": (a_gpu_pod(schedulerName="volcano", nodeName="node"), HAS_NODE),
    "a critical pod with a node": (a_pod("web", priorityClassName="system-node-critical", nodeName="node"), HAS_NODE),
    "a forged pod of the chart": (a_gpu_pod(labels={"berth.dev/own-pod": "true"}), not_on_berth(DEFAULT)),
    "a pod that hides its GPU behind thousands of containers": (
        a_pod("web", nodeName="node", containers=[*asking({"cpu": "1"}, 15_000), *asking({GPU: "1"}, 1, "last")]),
        HAS_NODE,
    ),
    "a pod that hides its GPU behind thousands of resources": (
        a_pod("web", nodeName="node", containers=asking({"cpu": "1", **HUGE_PAGES, GPU: "1"})),
        HAS_NODE,
    ),
}


def test_only_pods_that_request_devices_or_can_preempt_go_to_berth(guide):
    found = {case: guide.verdict(pod) for case, (pod, _) in PODS_OF_TENANT.items()}
    assert found == {case: guide.sent if wanted is SENT else wanted for case, (_, wanted) in PODS_OF_TENANT.items()}


def test_only_a_sent_pod_is_told_of_the_policy(guide):
    if not guide.sends_pods:
        pytest.skip("this version of Kubernetes does not serve MutatingAdmissionPolicy")
    pods = a_gpu_pod(), a_gpu_pod(schedulerName="berth"), a_pod("web")
    admitted = [guide.tenant.post(PODS, pod, {"dryRun": "All"}) for pod in pods]
    assert [pod["metadata"].get("annotations") for pod in admitted] == [{SENT_TO_ANNOTATION: "berth"}, None, None]


def test_a_huge_scheduler_name_is_rejected_too(guide):
    assert guide.verdict(a_gpu_pod(schedulerName="x" * 2_000_000)).startswith("failed expression")


@pytest.mark.parametrize("namespace", ["def", "default-2", "kube-system"])
def test_similar_names_and_the_namespace_of_berth_are_not_protected(guide, namespace):
    assert guide.verdict(a_gpu_pod(nodeName="node"), namespace) == DEFAULT


def test_a_gpu_that_a_webhook_adds_counts_too(guide):
    patch = [{"op": "add", "path": "/spec/initContainers", "value": asking({GPU: "1"})}]
    with mutating(guide, lambda _: patch, a_pod("web", schedulerName="volcano")):
        assert guide.verdict(a_pod("web")) == guide.sent


def test_only_a_priority_above_the_default_class_counts(guide):
    def verdicts():
        return [guide.verdict(a_pod("web", priorityClassName=name)) for name in ("", "high", "higher")]

    guide.run("kubectl create priorityclass usual --value 100 --global-default")
    guide.run("kubectl create priorityclass higher --value 101")
    guide.until("the default class counts", lambda: verdicts() == [DEFAULT, DEFAULT, guide.sent])
    guide.run("kubectl delete priorityclass usual")
    guide.until("the default is 0 again", lambda: verdicts() == [DEFAULT, guide.sent, guide.sent])


@pytest.mark.parametrize("pod", [a_gpu_pod(), a_pod("web", priorityClassName="high")], ids=["GPU", "priority"])
def test_the_queue_of_a_bound_pod_cannot_be_changed(guide, pod):
    guide.create(a_gpu_node("node"))
    path = object_path(guide.tenant.post(PODS, merge_patch(pod, {"spec": {"schedulerName": "volcano"}})))
    guide.bound("web")
    for value in ("default", None):
        with pytest.raises(ApiError, match="only Berth sets the annotation"):
            guide.tenant.patch(path, {"metadata": {"annotations": {ADMITTED_ANNOTATION: value}}})
    annotations = guide.tenant.patch(path, {"metadata": {"annotations": {"a": "b"}}})["metadata"]["annotations"]
    assert annotations == {ADMITTED_ANNOTATION: "team", "a": "b"}
    guide.api.wipe()


def test_the_list_follows_the_queues_also_after_an_emergency_stop(guide, capsys):
    lift, _ = emergency_scripts("Send new pods to kube-scheduler")
    guide.attempt(lift)
    guide.until_protected(is_protected=False)
    assert "protect-namespaces has no binding" in guide.doctor_says(capsys)
    guide.run(UPGRADE)
    guide.until_protected()

    guide.name_namespaces("later")
    guide.until_protected("later")
    guide.until_protected(is_protected=False)
    guide.name_namespaces("default,kube-system")


def test_a_missing_list_rejects_nothing_and_is_reported_until_it_is_filled_again(guide, capsys):
    assert "ok     the list of the queues' namespaces is current" in guide.doctor_says(capsys)
    guide.api.delete(LIST)
    guide.until_protected(is_protected=False)
    assert "note   the list of the queues' namespaces is missing" in guide.doctor_says(capsys)
    guide.run(UPGRADE)
    guide.until_protected()


def test_warn_only_warns_and_exempt_resources_stay_exempt(guide, capsys):
    guide.run(f"{UPGRADE} --set namespaceLabel.warn=true")
    guide.until_protected(is_protected=False)
    probe = f"echo '{json.dumps(a_gpu_pod())}' | kubectl create --dry-run=server --filename -"
    assert not_on_berth(DEFAULT) in guide.attempt(probe).stderr
    assert "the protection of the queues' namespaces only warns" in guide.doctor_says(capsys)

    guide.run(f"{UPGRADE} --set 'namespaceLabel.exemptResources={{nvidia.com/gpumem}}'")
    guide.until_protected()
    shared = a_pod("web", containers=asking({GPU: "1", "nvidia.com/gpumem": "1"}))
    assert guide.verdict(shared) == DEFAULT
    assert guide.verdict(merge_patch(shared, {"spec": {"schedulerName": "hami"}})) == "hami"
    guide.run(UPGRADE)


def test_elastic_quotas_protect_their_namespaces_while_berth_is_down_and_through_upgrades(guide, capsys):
    """This test stops the scheduler, so it comes last."""
    guide.close()
    upgrade = f"{UPGRADE} --set quotas.from=ElasticQuota,operator.enabled=false"
    guide.run(upgrade)
    guide.api.wait_for(f"/apis/{QUOTA_API_VERSION}/elasticquotas", bool, deadline_s=60)
    guide.create(a_quota("later", 8))
    assert "the list of the queues' namespaces lacks the namespace later" in guide.doctor_says(capsys)

    berth = guide.start_berth()
    guide.until_protected("later")
    guide.until_protected(is_protected=False)
    assert "queue-namespaces" not in berth.log_text()
    guide.close()
    guide.run(f"{upgrade},quotas.halfLife=1h")
    guide.until_protected("later")
    assert guide.verdict(a_pod("web"), "later") == DEFAULT

    guide.run(f"{upgrade},quotas.protectNamespaces=false")
    guide.until_protected("later", is_protected=False)
