"""`berth doctor` with a real API server, as an account without rights and with the rights that it asks for."""

import json
import re
import time
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from e2e import helm
from e2e.helm import CHART
from testkit.builders.config import a_document, names
from testkit.live import device_claims, shared_nodes
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups
from testkit.live.quotas import a_quota, a_team_pod, install_quota_crd, quota_profile, remove_quota_crd
from testkit.live.scene import Scene
from testkit.servers.client import object_path
from testkit.servers.controlplane import free_ports

from berth.cli.commands.doctor import doctor
from berth.kube.leases import SLOWED_ANNOTATION

pytestmark = pytest.mark.real

ELECTION = {"resourceNamespace": "default", "resourceName": "examined"}
LEASE = "/apis/coordination.k8s.io/v1/namespaces/default/leases/slowed"
PLUGIN = """
from berth.v1 import Permission, Plugin, Watch
class Mine(Plugin):
    objects = Watch{!r}
    annotates = Permission("v1", "pods", "patch")
    def pre_filter(self, pod): ...
"""


def flags_for(folder: Path, kubeconfig: Path, watched: tuple[str, str], **fields: Any) -> list[str]:
    profiles = [{"plugins": {"multiPoint": {"enabled": names("Mine")}}}]
    config = a_document(clientConnection={"kubeconfig": str(kubeconfig)}, profiles=profiles, **fields)
    (folder / "config.yaml").write_text(json.dumps(config))
    (folder / "mine.py").write_text(PLUGIN.format(watched))
    return [f"--config={folder}/config.yaml", f"--plugin-dir={folder}", "--placeholder-namespace=kube-public"]


def test_the_printed_roles_grant_the_missing_permissions_and_suffice(
    real_scene: Scene, capsys: pytest.CaptureFixture[str], request: pytest.FixtureRequest
) -> None:
    scene = real_scene
    kubeconfig = real_scene.folder / "kubeconfig"
    credentials = yaml.safe_load(scene.cluster.kubeconfig.read_text())
    credentials["users"][0]["user"]["as"] = "patient"
    kubeconfig.write_text(json.dumps(credentials))
    flags = flags_for(scene.folder, kubeconfig, ("batch/v1", "jobs"), leaderElection=ELECTION)
    assert doctor(flags) == 1
    printed = capsys.readouterr().out
    assert "wrong  the account may not list or watch jobs.batch; Berth needs that permission for Mine\n" in printed
    assert "wrong  the account may not patch pods; Berth needs that permission for Mine\n" in printed
    assert re.match(r"Berth's setup has \d+ errors\. \d+ checks could not run\.\n\nwrong  ", printed)
    assert not re.search(r"\b403 ", printed)
    assert "note   doctor could not check whether a device is allocated twice, because the account may not" in printed
    assert (
        "note   doctor could not check the labels of namespaces, because the account may not list namespaces" in printed
    )
    assert "note   doctor could not check whether the lease has a FlowSchema" in printed

    assert doctor(["--rbac", *flags]) == 0
    manifests = list(yaml.safe_load_all(capsys.readouterr().out))
    for role in [each for each in manifests if "rules" in each]:
        binding = {**role, "kind": f"{role['kind']}Binding", "roleRef": {"kind": role["kind"], "name": "berth"}}
        manifests.append({**binding, "subjects": [{"kind": "User", "name": "patient"}]})
    for each in scene.create(*manifests):
        request.addfinalizer(partial(scene.api.delete, object_path(each)))
    scene.until("the rights are in force", lambda: doctor(flags) == 0)
    scene.launch(*flags, "--secure-port=0", config=None)
    scene.create(a_node("n1"), a_pod("p"))
    scene.bound("p")
    assert doctor(flags) == 0
    printed = capsys.readouterr().out
    assert "note   the lease default/examined is held by " in printed
    assert "ok     placeholders are on" in printed
    assert "note   if kube-scheduler runs, it binds the pods of the profile default-scheduler too" in printed
    assert "binds the pods of Berth's profiles, because the account may not list events" in printed


def test_a_wrong_clock_a_missing_resource_and_a_dead_extender_are_named(
    real_scene: Scene, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("berth.tools.doctor.checks.time", SimpleNamespace(time=lambda: time.time() + 600))
    (port,) = free_ports(1)
    alive = real_scene.api.server
    extenders: list[dict[str, Any]] = [
        {"urlPrefix": f"http://me:hidden@127.0.0.1:{port}", "managedResources": names("example.com/gpu")},
        {"urlPrefix": alive, "enableHTTPS": True},
        {"urlPrefix": alive, "ignorable": True},
    ]
    extenders = [{**each, "filterVerb": "filter"} for each in extenders]
    watched = ("example.com/v1", "licences")
    assert doctor(flags_for(real_scene.folder, real_scene.cluster.kubeconfig, watched, extenders=extenders)) == 1
    printed = capsys.readouterr().out
    clock, resource, extender = (line for line in printed.splitlines() if line.startswith("wrong"))
    assert "ahead of the API server's" in clock
    assert "example.com/v1 has no resource licences, so Mine cannot watch it" in resource
    assert extender.endswith("connection refused; needed for pods that ask for example.com/gpu")
    assert f"ok     extender {alive} accepts connections" in printed
    assert f"note   the ignorable extender {alive} cannot be reached: [SSL: CERTIFICATE_VERIFY_FAILED]" in printed
    assert "hidden" not in printed


@pytest.mark.usefixtures("built_in")
def test_missing_apis_of_pod_groups_are_named(real_scene: Scene, capsys: pytest.CaptureFixture[str]) -> None:
    connection = {"kubeconfig": str(real_scene.cluster.kubeconfig)}
    file = real_scene.folder / "config.yaml"
    file.write_text(json.dumps(a_document(clientConnection=connection, profiles=[COSCHEDULING_PROFILE])))
    assert doctor([f"--config={file}", "--feature-gates=GenericWorkload=true"]) == 1
    custom, built_in = (line for line in capsys.readouterr().out.splitlines() if line.startswith("wrong"))
    assert "scheduling.x-k8s.io/v1alpha1 has no resource podgroups, so Coscheduling cannot watch it" in custom
    assert "has no resource podgroups, so GenericWorkload cannot watch it" in built_in


def test_pod_groups_that_would_be_ignored_are_named(
    group_scene: Scene, built_in: BuiltInGroups, capsys: pytest.CaptureFixture[str]
) -> None:
    flags = [f"--kubeconfig={group_scene.cluster.kubeconfig}"]
    line = f"the PodGroups of {built_in.api_version}, but the feature gate GenericWorkload is off"
    assert doctor(flags) == 0
    assert line in capsys.readouterr().out
    assert doctor([*flags, built_in.gates_flag()]) == 0
    assert f"the PodGroups of {built_in.api_version}" not in capsys.readouterr().out


def test_without_credentials_of_the_scheduler_it_takes_those_of_kubectl(real_scene, monkeypatch, capsys):
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    kubeconfig = real_scene.cluster.kubeconfig
    file = real_scene.folder / "config.yaml"
    file.write_text(json.dumps(a_document()))
    monkeypatch.setenv("KUBECONFIG", str(real_scene.folder / "missing"))
    assert doctor([f"--config={file}", f"--kubeconfig={kubeconfig}"]) == 0
    assert f"use this cluster, set clientConnection.kubeconfig in {file}\n" in capsys.readouterr().out
    monkeypatch.setenv("KUBECONFIG", f"{real_scene.folder / 'missing'}:{kubeconfig}")
    assert doctor([]) == 0
    printed = capsys.readouterr().out
    assert f"note   the checks use {kubeconfig}, which berth run would not read; to let berth run use" in printed
    assert "note   clientConnection.qps limits Berth to 50 bindings a second" in printed


def test_log_and_doctor_say_that_the_rate_limit_slows_the_leader(real_scene, capsys):
    scene = real_scene
    election = {"resourceNamespace": "default", "resourceName": "slowed", "retryPeriod": "200ms"}
    flags = ["--leader-elect-resource-namespace=default", "--leader-elect-resource-name=slowed", "--kube-api-qps=1000"]

    def report():
        assert doctor([*flags, f"--kubeconfig={scene.cluster.kubeconfig}"]) == 0
        return capsys.readouterr().out

    assert "slowed the leader" not in report()
    scene.create(a_node("node"), *(a_pod(f"web-{number}") for number in range(12)))
    leader = scene.start_scheduler(config={"leaderElection": election}, connection={"qps": 2, "burst": 1})
    leader.wait_log("the rate limit slows scheduling")
    line = "note   the rate limit of 2 writes a second last slowed the leader at 2"
    scene.until("the doctor knows of it", lambda: line in report())

    leader.kill()
    scene.api.patch(LEASE, {"spec": {"holderIdentity": "kube-scheduler", "leaseDurationSeconds": 1}})
    assert "slowed the leader" not in report()
    scene.start_scheduler(config={"leaderElection": election})
    scene.until("the report is gone", lambda: SLOWED_ANNOTATION not in json.dumps(scene.api.get(LEASE)))


def test_another_scheduler_that_binds_the_pods_of_a_profile_is_named(real_scene, envtest_assets, capsys):
    scene = real_scene
    election = {"resourceNamespace": "default", "resourceName": "raced"}

    def report(profile, **fields):
        connection = {"kubeconfig": str(scene.cluster.kubeconfig)}
        config = a_document(clientConnection=connection, profiles=[{"schedulerName": profile}], **fields)
        (scene.folder / "examined.yaml").write_text(json.dumps(config))
        assert doctor([f"--config={scene.folder / 'examined.yaml'}"]) == 0
        return capsys.readouterr().out

    scene.start_scheduler(config={"leaderElection": election, "profiles": [{"schedulerName": "berth"}]})
    with shared_nodes.kube_scheduler(scene, envtest_assets):
        _, *pods = scene.create(a_node("node"), a_pod("ours", schedulerName="berth"), a_pod("theirs"))
        scene.assert_each_scheduled_once(pods)
    fine = "ok     no event shows that another scheduler binds"
    assert fine in report("berth", leaderElection=election)
    raced = report("default-scheduler", leaderElection=election)
    assert "note   another scheduler binds pods of the profile default-scheduler: kube-scheduler on " in raced
    assert " has bound default/theirs at 2" in raced
    in_its_place = report("default-scheduler")
    assert fine in in_its_place
    assert "if kube-scheduler runs" not in in_its_place

    # The lease of another release, whose leader runs elsewhere, and has the same profile.
    spec = {"holderIdentity": "elsewhere_1", "leaseDurationSeconds": 2**31 - 1}
    spec |= dict.fromkeys(("acquireTime", "renewTime"), "2020-01-01T00:00:00.000000Z")
    metadata = {"namespace": "default", "name": "other-release"}
    scene.create({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec})
    printed = report("berth", leaderElection=election | {"resourceName": "other-release"})
    assert "note   another scheduler binds pods of the profile berth: berth on " in printed


def test_it_finds_the_autoscaler_and_names_what_does_not_suit_it(
    real_scene: Scene, capsys: pytest.CaptureFixture[str], request: pytest.FixtureRequest
) -> None:
    flags = flags_for(real_scene.folder, real_scene.cluster.kubeconfig, ("batch/v1", "jobs"))

    def report(*more: str) -> str:
        doctor([*flags, *more])
        return capsys.readouterr().out

    assert "ok     no node autoscaler was found" in report()
    metadata = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    status = real_scene.api.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})
    request.addfinalizer(partial(real_scene.api.delete, object_path(status)))
    assert "note   Cluster Autoscaler adds nodes, but --cluster-grows" in report()
    assert "ok     the configuration suits Cluster Autoscaler" in report("--cluster-grows")
    plugin = real_scene.folder / "mine.py"
    plugin.write_text(plugin.read_text().replace("pre_filter(self, pod)", "filter(self, pod, node)"))
    assert "note   Cluster Autoscaler does not know the filter of the plugin Mine" in report("--cluster-grows")


@pytest.fixture
def findings(real_scene, capsys):
    """Returns the output of a doctor that finds nothing wrong."""

    def report(**fields):
        connection = {"kubeconfig": str(real_scene.cluster.kubeconfig)}
        config = a_document(clientConnection=connection, profiles=[{"schedulerName": "berth"}], **fields)
        (real_scene.folder / "examined.yaml").write_text(json.dumps(config))
        assert doctor([f"--config={real_scene.folder / 'examined.yaml'}"]) == 0
        return capsys.readouterr().out

    return report


@pytest.mark.parametrize(
    ("version", "kind", "name"),
    [("v1", "ConfigMap", "cluster-autoscaler-status"), ("coordination.k8s.io/v1", "Lease", "cluster-autoscaler")],
)
def test_it_finds_cluster_autoscaler_in_any_namespace(version, kind, name, real_scene, findings, request):
    sign = {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": "default"}}
    request.addfinalizer(partial(real_scene.api.delete, object_path(real_scene.api.create(sign))))
    assert "note   Cluster Autoscaler adds nodes" in findings()


def test_it_advises_the_flow_schema_until_the_chart_has_made_it(real_scene, findings, request):
    schemas = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas"
    assert "FlowSchema" not in findings()
    for namespace in ("other", "default"):
        assert "note   no FlowSchema for the lease was found" in findings(leaderElection=ELECTION)
        flags = "--set=flowSchema.enabled=true", "--show-only=templates/flowschema.yaml"
        schema = real_scene.api.post(schemas, yaml.safe_load(helm.render(CHART, "berth", namespace, *flags)))
        request.addfinalizer(partial(real_scene.api.delete, f"{schemas}/{schema['metadata']['name']}"))
    assert "FlowSchema" not in findings(leaderElection=ELECTION)


def test_it_names_mistyped_and_risky_labels_of_namespaces(real_scene, findings, request):
    def label(namespace, value):
        real_scene.api.patch(
            f"/api/v1/namespaces/{namespace}", {"metadata": {"labels": {"berth.dev/scheduler": value}}}
        )

    for namespace, value in {"default": "berth", "kube-public": "breth", "kube-system": "berth"}.items():
        label(namespace, value)
        request.addfinalizer(partial(label, namespace, None))
    mistyped, risky = (line for line in findings().splitlines() if "has the label" in line)
    assert "kube-public has the label berth.dev/scheduler=breth, which is none of the profiles berth" in mistyped
    assert "kube-system has the label berth.dev/scheduler=berth: while Berth is down" in risky


def test_it_and_the_log_warn_of_kube_schedulers_lease(real_scene, findings):
    warning = "leaderElection.resourceName: warning: kube-system/kube-scheduler is kube-scheduler's lease"
    assert f"note   {real_scene.folder / 'examined.yaml'}: {warning}" in findings()
    assert warning not in findings(leaderElection=ELECTION)
    real_scene.start_scheduler(config={"profiles": [{"schedulerName": "berth"}]}).wait_log(
        warning
    ).wait_synced().terminate()


def test_it_names_a_queue_with_running_pods_of_another_scheduler(real_scene, capsys, request):
    scene = real_scene

    def report(kubeconfig=scene.cluster.kubeconfig):
        profiles = [{"schedulerName": "berth", **quota_profile()}]
        config = a_document(clientConnection={"kubeconfig": str(kubeconfig)}, profiles=profiles)
        (scene.folder / "examined.yaml").write_text(json.dumps(config))
        return doctor([f"--config={scene.folder / 'examined.yaml'}"]), capsys.readouterr().out

    install_quota_crd(scene.api)
    request.addfinalizer(partial(remove_quota_crd, scene.api))
    _, ended = scene.create(a_quota("default", 8), a_pod("ended", nodeName="node"))
    scene.api.patch(f"{object_path(ended)}/status", {"status": {"phase": "Succeeded"}})
    assert "ok     no queue has running pods of another scheduler" in report()[1]

    scene.create(a_pod("harmless", nodeName="node"))
    assert "ok     no queue has running pods of another scheduler" in report()[1]

    scene.create(a_team_pod("default", "stray", 1, nodeName="node"))
    code, printed = report()
    assert code == 0
    assert "note   the queue default has 1 running pod of another scheduler (default-scheduler)" in printed
    assert "set the chart's namespaceLabel.enforce" in printed

    credentials = yaml.safe_load(scene.cluster.kubeconfig.read_text())
    credentials["users"][0]["user"]["as"] = "nobody"
    (scene.folder / "kubeconfig").write_text(json.dumps(credentials))
    _, printed = report(scene.folder / "kubeconfig")
    assert "note   doctor could not check whether a queue has pods of another scheduler, because" in printed


def test_it_lists_a_device_that_is_allocated_twice(real_scene, findings):
    def allocate(name, device):
        claim = real_scene.api.create(device_claims.a_device_claim(name))
        result = {"request": "req", "driver": device_claims.DRIVER, "pool": "node", "device": device}
        user = {"resource": "pods", "name": f"pod-{name}", "uid": name}
        status = {"allocation": {"devices": {"results": [result]}}, "reservedFor": [user]}
        real_scene.api.patch(f"{object_path(claim)}/status", {"status": status})

    with device_claims.devices(real_scene, device_claims.a_slice("node", "gpu-0", "gpu-1")):
        allocate("a", "gpu-0")
        allocate("b", "gpu-1")
        assert "ok     no device is allocated twice" in findings()
        allocate("c", "gpu-0")
        printed = findings()
        path = object_path(device_claims.a_device_claim("c"))
        owner = {"apiVersion": "v1", "kind": "Pod", "name": "pod-c", "uid": "c"}
        real_scene.api.patch(path, {"metadata": {"ownerReferences": [owner]}})
        real_scene.api.patch(f"{path}/status", {"status": {"reservedFor": None}})
        assert "default/c (owned by Pod pod-c)" in findings()
    claims = "the claim default/a (pods/pod-a) and the claim default/c (pods/pod-c)"
    assert printed.count(f"/node/gpu-0 is allocated twice: to {claims}\n") == 1
    assert "note   do not delete just one" in printed
