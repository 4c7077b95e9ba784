"""The chart's policies that send pods to Berth, and reject those that would bypass it, on a real API server."""

import json
import re
import subprocess

import msgspec
import pytest
import yaml
from e2e import helm
from e2e.helm import CHART
from testkit.live.deployed import Deployed
from testkit.live.manifests import a_node, a_pod
from testkit.live.mutating_webhook import mutating
from testkit.live.scene import Scene
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.api.placeholders import placeholder_for
from berth.api.pod import Pod
from berth.api.volcano import ADMITTED_ANNOTATION, QUEUE_ANNOTATION
from berth.core.config.releases import numbers_of
from berth.tools.explain.facts.scheduler_name_policy import CLAIM_PODS_ANNOTATION

pytestmark = pytest.mark.timeout(300)

ROOT = CHART.parents[1]
GUIDE = (ROOT / "docs" / "operate" / "namespaces.md").read_text("utf-8")
DRY = {"dryRun": "All"}
LABEL = "berth.dev/scheduler"
DEFAULT = "default-scheduler"
ON = "--set=namespaceLabel.enabled=true"
ENFORCE = "--set=namespaceLabel.enforce=true"
TWO_PROFILES = '--set-json=config.profiles=[{}, {"schedulerName": "packing"}]'
EXEMPT = "--set=namespaceLabel.exemptResources={nvidia.com/gpumem,nvidia.com/gpucores}"
BETA = ("--feature-gates=MutatingAdmissionPolicy=true", "--runtime-config=admissionregistration.k8s.io/v1beta1=true")
MUST_SCHEDULE = "Berth must schedule the pods of this namespace, but"
SET_NAME = "Put this line into the pod's spec: schedulerName"
HAS_NODE = f"{MUST_SCHEDULE} spec.nodeName is node. Remove that field, and select the node with a nodeSelector"
HAS_QUEUE = (
    "only Berth sets the annotation berth.dev/queue, when it binds the pod. "
    "Omit the annotation from a new pod, and leave it unchanged in an existing pod"
)


class Installed(Scene):
    def helm(self, *arguments):
        command = [helm.find(), f"--kubeconfig={self.cluster.kubeconfig}", "--namespace=kube-system", *arguments]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def install(self, release, *flags):
        done = self.helm("install", release, CHART, "--disable-openapi-validation", *flags)
        assert done.returncode == 0, done.stderr

    def run_kubectl(self, *arguments):
        program = [self.cluster.plane.assets / "kubectl", f"--cache-dir={self.folder / 'cache'}"]
        command = [*program, f"--kubeconfig={self.cluster.kubeconfig}", *arguments]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def kubectl(self, *arguments):
        done = self.run_kubectl(*arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def account(self, name, namespace):
        """Create a service account, and return its client."""
        self.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "namespace": namespace}})
        return ApiClient(self.api.server, Deployed(self.cluster, self.folder).token(name, namespace))

    def add_namespace(self, name, labels):
        self.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})

    def scheduler_of(self, pod, namespace):
        """The scheduler name that admission gives a new pod."""
        body = pod | {"metadata": pod["metadata"] | {"namespace": namespace}}
        return self.api.post(f"/api/v1/namespaces/{namespace}/pods", body, DRY)["spec"]["schedulerName"]

    def until_sent(self, namespace, name):
        """Wait until policy and label are in force, which takes a moment."""
        self.until(f"pods of {namespace} go to {name}", lambda: self.scheduler_of(a_pod("web"), namespace) == name)


@pytest.fixture(scope="module")
def installed(envtest_assets, real_minor, tmp_path_factory):
    """The release `berth`, which gets the namespace `default`. Other tests would not expect its policy."""
    with ControlPlane(envtest_assets, apiserver_flags=BETA if numbers_of(real_minor) < (1, 36) else ()) as plane:
        scene = Installed(RealCluster(plane), tmp_path_factory.mktemp("installed"))
        scene.install("berth", ON, TWO_PROFILES, EXEMPT, "--set=claimPods.enabled=true")
        scene.add_namespace("gpus", {})
        scene.api.patch("/api/v1/namespaces/default", {"metadata": {"labels": {LABEL: "berth"}}})
        scene.until_sent("default", "berth")
        scene.until("claims count", lambda: scene.scheduler_of(with_claim(a_pod("web")), "gpus") == "berth")
        yield scene
        scene.close()


def with_metadata(pod, **fields):
    return pod | {"metadata": pod["metadata"] | fields}


def with_claim(pod):
    return pod | {"spec": pod["spec"] | {"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]}}


def owned_by(kind):
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": "web", "uid": "1", "controller": True}
    return with_metadata(a_pod("web"), ownerReferences=[owner])


def a_placeholder():
    pod = msgspec.convert(a_pod("web", schedulerName="berth"), Pod)
    made = placeholder_for(pod, "node", {"cpu": 500}, (), namespace="default", scheduler_name=DEFAULT)
    return json.loads(msgspec.json.encode(made))


TWICE = [{"name": "web", "image": "web", "env": [{"name": "A", "value": "1"}, {"name": "A", "value": "2"}]}]
PODS = {
    "a pod that names no scheduler": (a_pod("web"), "berth"),
    "a pod that names the default scheduler": (a_pod("web", schedulerName=DEFAULT), "berth"),
    "a pod of a ReplicaSet": (owned_by("ReplicaSet"), "berth"),
    "a pod with a gate": (a_pod("web", schedulingGates=[{"name": "example.com/wait"}]), "berth"),
    "a pod that sets a variable twice": (a_pod("web", containers=TWICE), "berth"),
    "a pod that names another profile": (a_pod("web", schedulerName="packing"), "packing"),
    "a pod that names another scheduler": (a_pod("web", schedulerName="volcano"), "volcano"),
    "a pod of a DaemonSet": (owned_by("DaemonSet"), DEFAULT),
    "a pod that names its node": (a_pod("web", nodeName="node"), DEFAULT),
    "a mirror pod": (
        with_metadata(a_pod("web", nodeName="node"), annotations={"kubernetes.io/config.mirror": "1"}),
        DEFAULT,
    ),
    "a placeholder": (a_placeholder(), DEFAULT),
}


@pytest.mark.parametrize(("pod", "wanted"), PODS.values(), ids=PODS)
def test_a_new_pod_goes_to_berth_unless_it_is_spared(pod, wanted, installed):
    assert installed.scheduler_of(pod, "default") == wanted


@pytest.mark.parametrize("case", [case for case in PODS if case != "a mirror pod"])  # which can have no claim
def test_a_pod_with_a_claim_needs_no_label_and_is_spared_alike(case, installed):
    pod, wanted = PODS[case]
    assert installed.scheduler_of(with_claim(pod), "gpus") == wanted
    assert installed.scheduler_of(pod, "gpus") == pod["spec"].get("schedulerName", DEFAULT)


@pytest.mark.parametrize("name", [DEFAULT, "berth"])
@pytest.mark.parametrize("annotations", [{}, {"team": "a"}])
def test_a_pod_with_a_claim_is_told_of_the_policy(name, annotations, installed):
    pod = with_metadata(with_claim(a_pod("web", schedulerName=name)), namespace="default", annotations=annotations)
    admitted = installed.api.post("/api/v1/namespaces/default/pods", pod, DRY)
    assert admitted["metadata"]["annotations"] == annotations | {CLAIM_PODS_ANNOTATION: "berth"}


def test_a_pod_without_a_claim_is_told_nothing(installed):
    admitted = installed.api.post("/api/v1/namespaces/default/pods", a_pod("web"), DRY)
    assert "annotations" not in admitted["metadata"]


def test_a_claim_that_a_webhook_adds_counts_too(installed):
    patch = [{"op": "add", "path": "/spec/resourceClaims", "value": with_claim(a_pod("web"))["spec"]["resourceClaims"]}]
    cases = {case: pair for case, pair in PODS.items() if case != "a mirror pod"}
    with mutating(installed, lambda _: patch, a_pod("web")):
        found = {case: installed.scheduler_of(pod, "gpus") for case, (pod, _) in cases.items()}
    assert found == {case: wanted for case, (_, wanted) in cases.items()}


@pytest.mark.parametrize("field", ["containers", "initContainers"])
@pytest.mark.parametrize(("resource", "wanted"), [("nvidia.com/gpucores", DEFAULT), ("nvidia.com/gpu", "berth")])
def test_an_exempt_resource_spares_a_pod_from_the_label_only(field, resource, wanted, installed):
    asking = {"name": "train", "image": "train", "resources": {"limits": {resource: "1"}}}
    pod = a_pod("web", **{field: [{"name": "plain", "image": "plain"}, asking]})
    assert installed.scheduler_of(pod, "default") == wanted
    assert installed.scheduler_of(with_claim(pod), "default") == "berth"


def test_the_install_warns_that_exempt_pods_escape_limits(installed):
    assert "nvidia.com/gpucores. They escape the limits" in installed.helm("get", "notes", "berth").stdout


@pytest.mark.parametrize("name", ["system-cluster-critical", "system-node-critical"])
def test_critical_pods_are_spared_only_in_kube_system(name, installed):
    installed.api.patch("/api/v1/namespaces/kube-system", {"metadata": {"labels": {LABEL: "berth"}}})
    installed.until_sent("kube-system", "berth")
    pod = a_pod("web", priorityClassName=name)
    assert installed.scheduler_of(pod, "kube-system") == DEFAULT
    assert installed.scheduler_of(with_claim(pod), "kube-system") == DEFAULT
    assert installed.scheduler_of(pod, "default") == "berth"
    assert installed.scheduler_of(with_claim(pod), "gpus") == "berth"


@pytest.mark.parametrize(("pod", "namespace"), [(a_pod("again"), "default"), (with_claim(a_pod("again")), "gpus")])
def test_a_sent_pod_can_be_applied_again(pod, namespace, installed):
    api = installed.api
    path = object_path(api.create(with_metadata(pod, namespace=namespace)))
    again = {"spec": {"schedulerName": DEFAULT}}
    assert api.patch(path, again)["spec"]["schedulerName"] == "berth"
    api.post(f"{path}/binding", {"metadata": {"name": "again"}, "target": {"name": "elsewhere"}})
    assert api.patch(path, again)["spec"]["schedulerName"] == "berth"
    with pytest.raises(ApiError, match="pod updates may not change"):
        api.patch(path, {"spec": {"schedulerName": "packing"}})
    api.delete(path)


def test_an_older_pod_keeps_its_scheduler_when_it_is_updated(installed):
    installed.add_namespace("late", {})
    path = object_path(installed.api.create(with_metadata(a_pod("older"), namespace="late")))
    installed.api.patch("/api/v1/namespaces/late", {"metadata": {"labels": {LABEL: "berth"}}})
    installed.until_sent("late", "berth")
    assert installed.api.patch(path, {"metadata": {"labels": {"a": "b"}}})["spec"]["schedulerName"] == DEFAULT


def test_the_policy_for_claims_works_without_that_for_labels(envtest_assets, real_minor, tmp_path):
    with ControlPlane(envtest_assets, apiserver_flags=BETA if numbers_of(real_minor) < (1, 36) else ()) as plane:
        scene = Installed(RealCluster(plane), tmp_path)
        scene.install("berth", "--set=claimPods.enabled=true")
        scene.until("claims count", lambda: scene.scheduler_of(with_claim(a_pod("web")), "default") == "berth")


def test_all_pods_of_any_release_are_spared(installed):
    values = "--set=podGroups.coscheduling=true,packing.moves.enabled=true,serviceAccount.create=false"
    text = helm.render(CHART, "other", "default", values, "--kube-version=1.37.0", "--api-versions=apps/v1/Deployment")
    workloads = [each for each in yaml.safe_load_all(text) if each["kind"] in ("Deployment", "Job", "CronJob")]
    assert len(workloads) == 5
    for each in workloads:
        template = each["spec"].get("jobTemplate", each)["spec"]["template"]
        assert installed.scheduler_of(with_metadata(template, name="own"), "default") == DEFAULT


def test_the_label_chooses_release_and_profile_until_that_release_is_removed(installed):
    labels = {
        "plain": {},
        "mistyped": {LABEL: "true"},
        "packed": {LABEL: "packing"},
        "second": {LABEL: "second-berth"},
    }
    for name, each in labels.items():
        installed.add_namespace(name, each)
    installed.install("second", ON)
    installed.until_sent("second", "second-berth")
    found = {name: installed.scheduler_of(a_pod("web"), name) for name in ("default", "plain", "mistyped", "packed")}
    assert found == {"default": "berth", "plain": DEFAULT, "mistyped": DEFAULT, "packed": "packing"}
    assert installed.scheduler_of(with_claim(a_pod("web")), "packed") == "packing"
    assert installed.scheduler_of(with_claim(a_pod("web")), "mistyped") == "berth"

    assert installed.helm("uninstall", "second").returncode == 0
    installed.until_sent("second", DEFAULT)
    assert installed.scheduler_of(a_pod("web"), "default") == "berth"


def test_berth_binds_a_pod_that_did_not_name_it(installed):
    installed.start_scheduler(
        config={"leaderElection": {"leaderElect": False}, "profiles": [{"schedulerName": "berth"}]}
    )
    installed.create(a_node("node"), a_pod("sent"))
    assert installed.bound("sent") == {"sent": "node"}


def test_a_cluster_without_the_api_cannot_send_pods_but_can_reject_them(envtest_assets, real_minor, tmp_path):
    resources = [f"admissionregistration.k8s.io/v1/mutatingadmissionpolic{end}=false" for end in ("ies", "ybindings")]
    without = (f"--runtime-config={','.join(resources)}", "--disable-admission-plugins=MutatingAdmissionPolicy")
    with ControlPlane(envtest_assets, apiserver_flags=() if numbers_of(real_minor) < (1, 36) else without) as plane:
        scene = Installed(RealCluster(plane), tmp_path)
        done = scene.helm("install", "berth", CHART, ON)
        assert done.returncode == 1
        assert "namespaceLabel.enabled needs the API MutatingAdmissionPolicy" in done.stderr
        assert scene.api.items("/apis/apps/v1/deployments") == []

        scene.install("berth", ENFORCE, "--set=volcanoProfile=true")
        scene.add_namespace("team", {LABEL: "volcano"})
        scene.until("the policy is in force", lambda: verdict(scene.api, a_pod("web")) == not_on_berth(DEFAULT))
        assert verdict(scene.api, a_pod("web", schedulerName="volcano")) == "volcano"
        assert 'need the line "schedulerName: berth"' in scene.helm("get", "notes", "berth").stdout


@pytest.fixture(scope="module")
def tenant(installed):
    """A user with the role edit in the namespace team, where a further release enforces its quotas."""
    installed.install("strict", ENFORCE, "--set=volcanoProfile=true")
    installed.add_namespace("team", {LABEL: "volcano"})
    client = installed.account("tenant", "team")
    # Without a controller manager, the role edit is empty, so bind the roles that it aggregates.
    for role in ("system:aggregate-to-edit", "system:aggregate-to-view"):
        installed.create(
            {
                "apiVersion": "rbac.authorization.k8s.io/v1",
                "kind": "RoleBinding",
                "metadata": {"name": role, "namespace": "team"},
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
                "subjects": [{"kind": "ServiceAccount", "name": "tenant", "namespace": "team"}],
            }
        )
    installed.until("pods are sent", lambda: verdict(client, a_pod("web")) == "volcano")
    installed.until("pods are rejected", lambda: SET_NAME in verdict(client, a_pod("web", schedulerName="other")))
    return client


def verdict(client, pod, namespace="team"):
    """The scheduler name that admission gives a new pod, or the message with which it rejects the pod."""
    try:
        admitted = client.post(f"/api/v1/namespaces/{namespace}/pods", with_metadata(pod, namespace=namespace), DRY)
    except ApiError as error:
        return error.message.rpartition("denied request: ")[2]
    return admitted["spec"]["schedulerName"]


def not_on_berth(scheduler_name):
    return f"{MUST_SCHEDULE} spec.schedulerName is {scheduler_name}. {SET_NAME}: volcano"


def asking_for(resource, amount="1"):
    return [{"name": "asking", "image": "asking", "resources": {"limits": {"cpu": "1", resource: amount}}}]


def restored(pod):
    return with_metadata(pod, annotations={ADMITTED_ANNOTATION: "other"})


CRITICAL = "system-node-critical"
TENANTS_PODS = {
    "a pod that names no scheduler": (a_pod("web"), "volcano"),
    "a pod with a system class": (a_pod("web", priorityClassName=CRITICAL), "volcano"),
    "a pod that names another profile": (a_pod("web", schedulerName="strict-berth"), "strict-berth"),
    "a pod that names another release": (a_pod("web", schedulerName="berth"), not_on_berth("berth")),
    "a pod that names its node": (a_pod("web", schedulerName="volcano", nodeName="node"), HAS_NODE),
    "a forged mirror pod": (PODS["a mirror pod"][0], HAS_NODE),
    "a forged pod of a DaemonSet": (owned_by("DaemonSet"), not_on_berth(DEFAULT)),
    "a forged pod of the chart": (a_pod("web", labels={"berth.dev/own-pod": "true"}), not_on_berth(DEFAULT)),
    "a forged placeholder": (a_placeholder(), not_on_berth(DEFAULT)),
    "a pod from a backup": (restored(a_pod("web", schedulerName="volcano")), "volcano"),
    "a pod from a backup that names no scheduler": (restored(a_pod("web")), "volcano"),
    "a pod from a backup with its node": (restored(a_pod("web", schedulerName="volcano", nodeName="node")), HAS_NODE),
    "a pod that asks for a queue": (with_metadata(a_pod("web"), annotations={QUEUE_ANNOTATION: "other"}), "volcano"),
}


@pytest.mark.parametrize(("pod", "wanted"), TENANTS_PODS.values(), ids=TENANTS_PODS)
def test_a_tenants_pod_goes_to_berth_or_is_rejected(pod, wanted, tenant):
    assert verdict(tenant, pod) == wanted


DAEMONS = {
    "a plain daemon": ({}, DEFAULT),
    "a daemon with huge pages": ({"containers": asking_for("hugepages-2Mi", "2Mi")}, DEFAULT),
    "a daemon with a GPU": ({"containers": asking_for("nvidia.com/gpu")}, not_on_berth(DEFAULT)),
    "a daemon with a GPU at its start": ({"initContainers": asking_for("nvidia.com/gpu")}, not_on_berth(DEFAULT)),
    "a daemon with a device of a class": (
        {"containers": asking_for("deviceclass.resource.kubernetes.io/gpu")},
        not_on_berth(DEFAULT),
    ),
    "a daemon with a claim": (with_claim({"spec": {}})["spec"], not_on_berth(DEFAULT)),
    "a daemon with a class": ({"priorityClassName": CRITICAL}, not_on_berth(DEFAULT)),
    "a daemon that names its node": ({"nodeName": "node"}, HAS_NODE),
    "a daemon with a GPU on Berth": (
        {"containers": asking_for("nvidia.com/gpu"), "schedulerName": "volcano"},
        "volcano",
    ),
}


def a_daemon(spec):
    pod = owned_by("DaemonSet")
    return pod | {"spec": pod["spec"] | spec}


@pytest.mark.usefixtures("tenant")
def test_the_daemon_set_controller_is_exempt_only_without_devices_and_priority(installed):
    controller = installed.account("daemon-set-controller", "kube-system")
    found = {case: verdict(controller, a_daemon(spec)) for case, (spec, _) in DAEMONS.items()}
    assert found == {case: wanted for case, (_, wanted) in DAEMONS.items()}
    assert verdict(controller, restored(a_daemon({}))) == HAS_QUEUE  # kube-scheduler would not overwrite it


OTHER_BINDERS = {
    "extender": '{"extenders": [{"urlPrefix": "http://127.0.0.1:1", "bindVerb": "bind"}]}',
    "plugin": '{"profiles": [{"plugins": {"bind": {"enabled": [{"name": "Mine"}]}}}]}',
}


@pytest.mark.parametrize(("release", "config"), OTHER_BINDERS.items(), ids=OTHER_BINDERS)
def test_the_annotation_is_rejected_if_the_binding_may_not_overwrite_it(release, config, installed):
    installed.install(release, ENFORCE, f"--set-json=config={config}")
    installed.add_namespace(release, {LABEL: f"{release}-berth"})
    pod = a_pod("web", schedulerName=f"{release}-berth")
    installed.until("the policy is in force", lambda: verdict(installed.api, restored(pod), release) == HAS_QUEUE)
    assert verdict(installed.api, pod, release) == f"{release}-berth"


def test_the_binding_empties_the_annotation_of_a_restored_pod_without_a_queue(installed):
    config = {"leaderElection": {"leaderElect": False}, "profiles": [{"schedulerName": "restoring"}]}
    installed.start_scheduler(config=config)
    installed.create(a_node("restoring"), restored(a_pod("restored", schedulerName="restoring")))
    installed.bound("restored")
    annotations = installed.api.get("/api/v1/namespaces/default/pods/restored")["metadata"]["annotations"]
    assert annotations[ADMITTED_ANNOTATION] == ""


def test_the_guides_first_stage_warns_and_counts_and_its_second_stage_rejects(installed):
    [metric] = re.findall(r"kubectl get --raw /metrics \| grep -E '(.*)'", GUIDE)
    stages = re.findall(r"--set (namespaceLabel\.(?:warn|enforce)=true)", GUIDE)
    installed.install("staged", f"--set={stages[0]}")
    installed.add_namespace("staged", {LABEL: "staged-berth"})
    installed.until_sent("staged", "staged-berth")
    pod = a_pod("web", nodeName="node")
    (installed.folder / "pod.json").write_text(json.dumps(with_metadata(pod, namespace="staged")), "utf-8")
    create = ("create", f"--filename={installed.folder / 'pod.json'}", "--dry-run=server")
    installed.until("kubectl warns", lambda: HAS_NODE in installed.run_kubectl(*create).stderr)
    assert verdict(installed.api, pod, "staged") == DEFAULT
    assert re.search(metric, installed.kubectl("get", "--raw", "/metrics"))

    upgrade = ("upgrade", "staged", CHART, "--disable-openapi-validation", "--reset-then-reuse-values")
    assert installed.helm(*upgrade, f"--set={stages[1]}").returncode == 0
    installed.until("the pod is rejected", lambda: verdict(installed.api, pod, "staged") == HAS_NODE)


def test_only_the_binding_sets_the_queue_and_other_edits_pass(installed, tenant):
    def annotate(client, path, annotations):
        return client.patch(path, {"metadata": {"annotations": annotations}})["metadata"]["annotations"]

    unbound = tenant.create(with_metadata(a_pod("train"), namespace="team"))
    path = object_path(unbound)
    with pytest.raises(ApiError, match=HAS_QUEUE):
        annotate(tenant, path, {ADMITTED_ANNOTATION: "other"})
    charged = {ADMITTED_ANNOTATION: "team"}
    binding = {"metadata": {"name": "train", "annotations": charged}, "target": {"name": "elsewhere"}}
    for bindings in (f"{path}/binding", "/api/v1/namespaces/team/bindings"):
        with pytest.raises(ApiError, match="cannot create resource"):
            tenant.post(bindings, binding)
    installed.api.post(f"{path}/binding", binding)

    for annotations in ({ADMITTED_ANNOTATION: "default"}, {ADMITTED_ANNOTATION: ""}, {ADMITTED_ANNOTATION: None}, None):
        for client, target in ((tenant, path), (installed.api, f"{path}/status")):
            with pytest.raises(ApiError, match=HAS_QUEUE):
                annotate(client, target, annotations)
    # A controller with a stale cache must get the error on which it retries.
    with pytest.raises(ApiError, match="409 Conflict"):
        tenant.put(path, unbound)

    later = {"scheduling.k8s.io/group-name": "train", "kueue.x-k8s.io/workload": "train"}
    assert annotate(tenant, path, later) == charged | later
    assert tenant.patch(path, {"spec": {"schedulerName": DEFAULT}})["spec"]["schedulerName"] == "volcano"
    assert installed.api.patch(f"{path}/status", {"status": {"phase": "Running"}})["status"]["phase"] == "Running"
    tenant.delete(path)


@pytest.mark.usefixtures("tenant")
def test_the_policy_skips_older_pods_and_the_namespaces_that_berth_needs(installed):
    api = installed.api
    foreign = a_pod("older", schedulerName="other", nodeName="node")
    installed.add_namespace("enforced-later", {})
    path = object_path(api.create(with_metadata(foreign, namespace="enforced-later")))
    for namespace in ("kube-system", "strict-berth-placeholders", "enforced-later"):
        api.patch(f"/api/v1/namespaces/{namespace}", {"metadata": {"labels": {LABEL: "volcano"}}})
    installed.until("the last label counts", lambda: verdict(api, foreign, "enforced-later") == HAS_NODE)
    assert api.patch(path, {"metadata": {"labels": {"a": "b"}}})["metadata"]["labels"] == {"a": "b"}
    assert verdict(api, foreign, "kube-system") == "other"
    assert verdict(api, a_placeholder(), "strict-berth-placeholders") == DEFAULT
    api.delete(path)


def test_the_guide_lists_the_workloads_whose_pods_would_be_rejected(installed):
    def workload(kind, name, pod):
        template = {"metadata": {"labels": {"app": name}}, "spec": pod["spec"]}
        spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
        return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}

    daemons = {case.replace(" ", "-").lower(): pair for case, pair in DAEMONS.items()}
    job = {"spec": {"template": {"spec": a_pod("web", schedulerName="other", restartPolicy="Never")["spec"]}}}
    nightly = {"schedule": "0 3 * * *", "jobTemplate": job}
    objects = [
        *(workload("DaemonSet", name, a_daemon(spec)) for name, (spec, _) in daemons.items()),
        workload("Deployment", "plain", a_pod("web")),
        workload("StatefulSet", "on-berth", a_pod("web", schedulerName="berth")),
        {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "nightly"}, "spec": nightly},
        owned_by("ReplicaSet"),
        a_pod("bound", schedulerName="volcano", nodeName="elsewhere"),
        a_pod("foreign", schedulerName="other"),
    ]
    installed.add_namespace("listed", {})
    installed.create(*(with_metadata(each, namespace="listed") for each in objects))
    kinds, template = re.search(r"kubectl get (\S+) .*\\\n *--output go-template-file=(\S+)", GUIDE).groups()
    lines = installed.kubectl("get", kinds, "--namespace=listed", f"--output=go-template-file={ROOT / template}")
    reasons = dict(line.removeprefix("listed: ").split(" ", 1) for line in lines.splitlines())
    has_devices = "needs schedulerName, because it has devices or a PriorityClass"
    of_verdict = {not_on_berth(DEFAULT): has_devices, HAS_NODE: "sets nodeName"}
    assert reasons == {
        **{f"DaemonSet/{name}": of_verdict[wanted] for name, (_, wanted) in daemons.items() if wanted in of_verdict},
        "Deployment/plain": "needs schedulerName on Kubernetes 1.34 and 1.35",
        "CronJob/nightly": 'names the scheduler "other"',
        "Pod/foreign": 'names the scheduler "other"',
    }
