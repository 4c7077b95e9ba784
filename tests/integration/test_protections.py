"""`berth doctor` and a tenant's `kubectl why` name the protections that are off, on a real API server."""

import json
import re
import socket
from contextlib import ExitStack, contextmanager

import pytest
import yaml
from e2e import helm
from e2e.admin_shell import AdminShell
from e2e.helm import CHART
from e2e.pages import emergency_scripts
from testkit.gpu_teams import queue
from testkit.live import device_claims
from testkit.live.manifests import a_pod
from testkit.live.permissions import until_message
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import a_gpu_node, a_team_pod, in_namespace
from testkit.servers.client import collection_path, object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane, free_ports
from testkit.servers.kubelet import forwarding_kubelet

from berth.api.json_objects import merge_patch
from berth.cli.commands.doctor import doctor
from berth.cli.commands.explain import explain

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

VOLCANO = VolcanoGroups()
QUEUES = f"/apis/{VOLCANO.api_version}/queues"
LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/berth"
HEALTHY = "Berth's setup has no errors."
ONE_OFF = f"{HEALTHY} 1 protection is off."
INSTALL = """helm install berth charts/berth --namespace kube-system --disable-openapi-validation \
  --values examples/gpus/values.yaml --set-json 'rbac.explainers=[{"kind": "User", "name": "explainer"}]'"""
# No controller aggregates these two roles into the role "edit".
GRANT_EDIT = """for role in edit view; do
  kubectl create rolebinding $role --clusterrole system:aggregate-to-$role --user tenant --user explainer
done"""
GRANT_PORT_FORWARDING = """
kubectl --namespace kube-system create role forward --verb get,create --resource pods/portforward
kubectl --namespace kube-system create rolebinding forward --role forward --user explainer"""


class Installation(AdminShell):
    """The release `berth` with the values of the GPU guide."""

    @contextmanager
    def having(self, *objects):
        with ExitStack() as created:
            for each in objects:
                collection = collection_path(each)
                if "AdmissionPolicy" in each["kind"]:
                    collection = collection.replace("/namespaces/default", "")
                self.api.post(collection, each)
                created.callback(self.api.delete, f"{collection}/{each['metadata']['name']}")
            yield

    @contextmanager
    def labelled(self, value):
        path = "/api/v1/namespaces/kube-public"
        self.api.patch(path, {"metadata": {"labels": {"berth.dev/scheduler": value}}})
        try:
            yield
        finally:
            self.api.patch(path, {"metadata": {"labels": {"berth.dev/scheduler": None}}})

    def policies(self, value):
        """The admission policies and bindings that a value of `namespaceLabel` installs in this cluster."""
        resources = self.api.get("/apis/admissionregistration.k8s.io/v1")["resources"]
        served = [f"--api-versions=admissionregistration.k8s.io/v1/{each['kind']}" for each in resources]
        flags = f"--values={CHART.parents[1]}/examples/gpus/values.yaml", f"--set=namespaceLabel.{value}=true"
        manifests = yaml.load_all(helm.render(CHART, "berth", "kube-system", *flags, *served), yaml.CSafeLoader)
        endings = (".enforce-quotas", ".namespace-label")
        found = [each for each in manifests if each and each["metadata"]["name"].endswith(endings)]
        if not {each["kind"] for each in found} <= {each["kind"] for each in resources}:
            pytest.skip("this version of Kubernetes does not serve MutatingAdmissionPolicy")
        return found


@pytest.fixture(scope="module")
def cluster(envtest_assets, tmp_path_factory):
    """A control plane of its own, because the verdict depends on all of its policies, queues and namespaces."""
    plane = ControlPlane(envtest_assets)
    plane.add_user("tenant")
    plane.add_user("explainer")
    with plane:
        scene = Installation(RealCluster(plane), tmp_path_factory.mktemp("protections"))
        scene.run(f"{INSTALL}\n{GRANT_EDIT}\n{GRANT_PORT_FORWARDING}")
        scene.api.wait_for(QUEUES, bool, deadline_s=60)
        yield scene.cluster


@pytest.fixture
def scene(cluster, tmp_path):
    scene = Installation(cluster, tmp_path)
    yield scene
    scene.close()
    scene.api.wipe()


@pytest.fixture
def report(scene, capsys):
    """Returns the verdict of `berth doctor`, and its other lines. The exit code must be 0."""

    def run(kubeconfig=scene.cluster.kubeconfig):
        config = merge_patch(scene.config(), {"clientConnection": {"kubeconfig": str(kubeconfig)}})
        (scene.folder / "examined.yaml").write_text(json.dumps(config))
        code = doctor([f"--config={scene.folder / 'examined.yaml'}"])
        verdict, _, *lines = capsys.readouterr().out.splitlines()
        assert code == 0, lines
        assert not [line for line in lines if re.search(r"\b[45]\d\d [A-Z]", line)]
        return verdict, lines

    return run


def test_doctor_names_the_stop_of_evictions_or_says_that_it_could_not_check(scene, report):
    stop, undo = emergency_scripts("Stop all evictions")
    assert report()[0] == HEALTHY
    scene.run(stop)
    verdict, (first, *_) = report()
    in_replica, lines = report(scene.kubeconfig_of_berth())
    scene.run(undo)

    assert verdict == ONE_OFF
    assert first.startswith("note   the emergency stop of evictions is in force")
    assert first.endswith(undo.strip())
    assert re.fullmatch(rf"{HEALTHY} \d checks could not run\.", in_replica)
    (line,) = (each for each in lines if "emergency stop" in each)
    assert line.startswith("note   doctor could not check whether an emergency stop is in force")
    assert "because the account may not list validatingadmissionpolicies" in line
    assert report()[0] == HEALTHY


def test_doctor_names_a_queue_whose_reclaim_is_stopped(scene, report):
    stop, undo = (script.replace("QUEUE", "team") for script in emergency_scripts("Stop reclaim for one queue"))
    with scene.having(queue("team", deserved=8, capability=16)):
        scene.run(stop)
        verdict, (first, *_) = report()
        assert verdict == ONE_OFF
        assert first.startswith("note   reclaim is stopped for the queue team,")
        scene.run(undo)
        assert report()[0] == HEALTHY


def test_doctor_warns_of_the_queue_for_spark_drivers_only_without_its_limit_of_gpus(scene, report):
    drivers = yaml.safe_load((CHART.parents[1] / "examples" / "jobs" / "spark-drivers.yaml").read_text("utf-8"))
    drivers = merge_patch(drivers, {"metadata": {"annotations": None}})
    with scene.having(queue("team", deserved=8), drivers):
        assert report()[0] == HEALTHY
        scene.api.patch(f"{QUEUES}/vision-drivers", {"spec": {"capability": {"nvidia.com/gpu": None}}})
        verdict, (first, *_) = report()
    assert verdict == ONE_OFF
    assert "for the queue vision-drivers, which has no limit of nvidia.com/gpu" in first


def test_doctor_says_that_berth_is_stopped(scene, report):
    spec = {"holderIdentity": "berth-0_1", "renewTime": "2020-01-01T00:00:00.000000Z", "leaseDurationSeconds": 15}
    metadata = {"namespace": "kube-system", "name": "berth"}
    with scene.having({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}):
        verdict, (first, *_) = report()
        assert verdict == ONE_OFF
        assert first.startswith("note   no replica holds the lease kube-system/berth, so Berth is stopped")
        scene.api.patch(LEASE, {"spec": {"leaseDurationSeconds": 2**31 - 1}})
        assert report()[0] == HEALTHY


LABELS = {
    "without a policy, the label has no effect": ("", ONE_OFF, "note   the label berth.dev/scheduler has no effect"),
    "a policy that only warns is no protection": ("warn", ONE_OFF, "note   the admission policy only warns"),
    "enforcement is in order": ("enforce", HEALTHY, "ok     an admission policy rejects pods"),
    "sending pods without enforcement is in order": ("enabled", HEALTHY, "ok     an admission policy sends new pods"),
}


@pytest.mark.parametrize(("value", "expected", "start"), LABELS.values(), ids=LABELS)
def test_doctor_says_which_policy_a_labelled_namespace_has(scene, report, value, expected, start):
    policies = scene.policies(value) if value else []
    with scene.having(queue("team", deserved=8), *policies), scene.labelled("volcano"):
        verdict, lines = report()
    (line,) = (each for each in lines if "in the namespace kube-public" in each)
    assert (verdict, line[: len(start)]) == (expected, start)


def test_doctor_names_the_policies_whose_bindings_an_emergency_stop_has_deleted(scene, report):
    policies = [each for each in scene.policies("enforce") if not each["kind"].endswith("Binding")]
    with scene.having(*policies), scene.labelled("volcano"):
        verdict, (first, *_) = report()
    assert verdict == ONE_OFF
    assert "no binding, so new pods can bypass Berth" in first
    assert all(each["metadata"]["name"] in first for each in policies)


def test_doctor_names_an_allocated_device_class_that_no_queue_names(scene, report):
    def with_queue(**limit):
        with scene.having(VOLCANO.queue("team", capability=limit)):
            return report()

    classes = device_claims.a_device_class("gpu", resource="example.com/gpu"), device_claims.a_device_class("idle")
    with device_claims.devices(scene, *classes):
        claim, _ = scene.create(*(device_claims.a_device_claim(name, device_class=name) for name in ("gpu", "idle")))
        result = {"request": "req", "driver": device_claims.DRIVER, "pool": "node", "device": "gpu-0"}
        scene.api.patch(f"{object_path(claim)}/status", {"status": {"allocation": {"devices": {"results": [result]}}}})

        verdict, (first, *_) = with_queue(**{"nvidia.com/gpu": 16})
        assert verdict == ONE_OFF
        assert first.startswith("note   devices of the DeviceClass gpu are allocated, but no queue names that class")
        for name in ("gpu.deviceclass.resource.k8s.io/devices", "deviceclass/gpu"):
            assert with_queue(**{name: 16})[0] == HEALTHY
        # Before 1.36, the API server drops this field by default.
        is_provided = "extendedResourceName" in scene.api.get(object_path(classes[0]))["spec"]
        assert with_queue(**{"example.com/gpu": 16})[0] == (HEALTHY if is_provided else ONE_OFF)
        assert with_queue()[0] == HEALTHY
        assert report()[0] == HEALTHY


def queued(name, queue_name, gpus, **fields):
    pod = a_team_pod("default", name, gpus, schedulerName="volcano", **fields)
    return merge_patch(pod, {"metadata": {"annotations": {"scheduling.volcano.sh/queue-name": queue_name}}})


def test_a_tenant_is_told_of_the_stop_of_evictions_with_and_without_the_leader(scene, capsys, request):
    stop, undo = emergency_scripts("Stop all evictions")
    scene.run(stop)
    request.addfinalizer(lambda: scene.run(undo))
    request.addfinalizer(lambda: scene.api.wipe([LEASE.removesuffix("/berth"), "/api/v1/namespaces/kube-system/pods"]))
    urgent = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "urgent"}, "value": 9}
    queues = queue("borrower", deserved=0, capability=8), queue("owner", deserved=16)
    gang = VOLCANO.group("gang", 2, queue="owner")
    with forwarding_kubelet("master", []) as master, scene.having(*queues, urgent, gang):
        replica = in_namespace("kube-system", a_pod(socket.gethostname().lower(), nodeName="master"))
        scene.create(master, replica, a_gpu_node("node"), queued("victim", "borrower", 8))
        kubeconfig = scene.kubeconfig_of_berth()
        scene.start_scheduler(
            "--bind-address=127.0.0.1",
            f"--secure-port={free_ports(1)[0]}",
            *(f"--{each}-kubeconfig={kubeconfig}" for each in ("authentication", "authorization")),
            config=merge_patch(scene.config(), {"leaderElection": {"leaseDuration": "5m", "renewDeadline": "4m"}}),
            kubeconfig=kubeconfig,
        )
        scene.bound("victim")
        waiting = [
            queued("reclaims", "owner", 8),
            queued("at-its-limit", "borrower", 8, priorityClassName="urgent"),
            *(VOLCANO.join(queued(f"member-{number}", "owner", 4), "gang") for number in range(2)),
        ]
        scene.create(*waiting)
        summaries = {}
        for name in (pod["metadata"]["name"] for pod in waiting):
            until_message(scene, name, "the API server refuses to delete the victims")
            for user, asks_leader in {"tenant": False, "explainer": True}.items():
                assert explain([name, f"--kubeconfig={scene.cluster.plane.kubeconfig_for(user)}", "-ojson"]) == 0
                found = json.loads(capsys.readouterr().out)
                assert found["source"].startswith("the leader") == asks_leader
                summaries[name, user] = found["summary"]
        scene.close()
    assert {key: text for key, text in summaries.items() if "the emergency stop of evictions" not in text} == {}
