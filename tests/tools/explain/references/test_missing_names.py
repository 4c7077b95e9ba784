import msgspec
import pytest
from msgspec.structs import replace
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_asking, a_slice
from testkit.live.manifests import a_node, a_pod, required_node_affinity
from testkit.live.pending_causes import pinned_to
from testkit.live.volume_claims import a_claim, a_class, a_pod_with, a_volume
from testkit.rejection_scenes import HOSTNAME, WITH_DEVICE, answer, first_attempts, with_only_pods
from testkit.worlds import world_of

from berth.api.json_objects import merge_patch, replaced
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import an_object
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.answers.pod_names import Named
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import Viewer
from berth.tools.remedies.search import SearchOptions

NODE = a_node("worker-1")
CLASS = a_device_class("gpu.example.com")
TYPO = "gpu.exmaple.com"
FROM_TEMPLATE = a_pod("mine", resourceClaims=[{"name": "gpu", "resourceClaimTemplateName": "one-gpu"}])


def a_template(name, device_class="gpu.example.com"):
    spec = {"spec": a_device_claim(name, device_class=device_class)["spec"]}
    return an_object("resource.k8s.io/v1", "ResourceClaimTemplate", name, namespace="default", spec=spec)


def with_alternatives(*classes):
    choices = [{"name": f"choice-{rank}", "deviceClassName": name} for rank, name in enumerate(classes)]
    return replaced(
        a_device_claim("gpu"), ("spec", "devices", "requests"), [{"name": "req", "firstAvailable": choices}]
    )


def offering(resource):
    return merge_patch(a_node("worker-2"), {"status": {"allocatable": {resource: "1"}, "capacity": {resource: "1"}}})


def naming_volume(name):
    return merge_patch(a_claim("data", "local"), {"spec": {"volumeName": name}})


# The missing name, the nearest existing one, and the objects.
TYPOS = {
    "claim": ("dtaa", "data", a_claim("data", "x"), a_pod_with("mine", "dtaa")),
    "StorageClass": ("fats", "fast", a_class("fast"), a_claim("data", "fats"), a_pod_with("mine", "data")),
    "volume": (
        "dsik",
        "disk",
        a_volume("disk", "local", "worker-1"),
        naming_volume("dsik"),
        a_pod_with("mine", "data"),
    ),
    "ResourceClaim": ("gpu", "gpus", a_device_claim("gpus"), WITH_DEVICE),
    "DeviceClass": (TYPO, "gpu.example.com", CLASS, a_device_claim("gpu", device_class=TYPO), WITH_DEVICE),
    "second alternative": (TYPO, "gpu.example.com", CLASS, with_alternatives("gpu.example.com", TYPO), WITH_DEVICE),
    "DeviceClass as a resource": (
        TYPO,
        "gpu.example.com",
        CLASS,
        a_pod_asking("mine", 1, f"deviceclass.resource.kubernetes.io/{TYPO}"),
    ),
    "node name": ("wroker-1", "worker-1", a_pod("mine", affinity=pinned_to("wroker-1"))),
    "hostname": ("worker-1.lab", "worker-1", a_pod("mine", nodeSelector={HOSTNAME: "worker-1.lab"})),
    "host of a volume": (
        "Worker-1",
        "worker-1",
        a_volume("disk", "local", "Worker-1"),
        naming_volume("disk"),
        a_pod_with("mine", "data"),
    ),
    "resource": ("acme.io/fgpa", "acme.io/fpga", offering("acme.io/fpga"), a_pod_asking("mine", 1, "acme.io/fgpa")),
    "resource of a DeviceClass": (
        "acme.io/fgpa",
        "acme.io/fpga",
        a_device_class("board", resource="acme.io/fpga"),
        a_pod_asking("mine", 1, "acme.io/fgpa"),
    ),
    "scheduler": (
        "bacth",
        "batch",
        replaced(a_pod("other", schedulerName="batch", nodeName="worker-1"), ("metadata", "namespace"), "other"),
        a_pod("mine", schedulerName="bacth"),
    ),
}


def by_leader(world, pod, **options):
    return explain(world.scheduler.dry_runs(), pod, **options)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("scene", TYPOS)
def test_a_missing_name_gets_the_nearest_one_only_if_the_user_may_see_that(scene):
    missing, nearest, *objects = TYPOS[scene]
    world, pod = first_attempts({}, NODE, *objects)
    stranger = Viewer(lambda namespace: namespace == "default", sees_nodes=False)

    for found in by_leader(world, pod), answer(world, pod):
        assert missing in found.cause
        assert f'the nearest name is "{nearest}"' in found.cause
        assert nearest in found.remedy
    hidden = msgspec.json.encode(by_leader(world, pod, viewer=stranger)).decode()
    assert "nearest" not in hidden
    assert nearest not in hidden.replace(missing, "")


def test_the_right_to_list_nodes_reveals_no_class():
    world, pod = first_attempts({}, NODE, *TYPOS["StorageClass"][2:])
    found = by_leader(world, pod, viewer=Viewer(sees_kind=lambda _kind, _namespace: False))
    assert found.cause.startswith('Its claim "data" is not bound, and its StorageClass "fats" does not exist. ')


def test_only_a_copy_knows_that_a_template_is_missing():
    world, pod = first_attempts({}, NODE, a_template("one-gpus"), FROM_TEMPLATE)
    assert '"one-gpu" does not exist (the nearest name is "one-gpus")' in answer(world, pod).cause
    assert "is not yet made from the template" in by_leader(world, pod).cause


def test_a_tenant_learns_of_a_missing_class_from_the_message():
    found = answer(*with_only_pods(*first_attempts({}, NODE, *TYPOS["DeviceClass"][2:])))
    assert found.cause.startswith(f'Its DeviceClass "{TYPO}" does not exist. A DeviceClass normally comes with')


NO_CAUSES = {
    "one of two hosts": (a_pod("mine", cpu="9", affinity=required_node_affinity(HOSTNAME, "gone", "worker-1")),),
    "the class of a static volume": (
        a_volume("disk", "manual", "worker-1"),
        a_claim("data", "manual", size="2Gi"),
        a_pod_with("mine", "data"),
    ),
    "the claim of a gated pod": (a_pod_with("mine", "data", schedulingGates=[{"name": "example.com/hold"}]),),
}


@pytest.mark.parametrize("objects", NO_CAUSES.values(), ids=NO_CAUSES)
def test_a_name_that_does_not_block_the_pod_is_not_its_cause(objects):
    assert "does not exist" not in answer(*first_attempts({}, NODE, *objects)).cause


def test_an_ignored_resource_is_not_the_cause():
    fit = {"name": "NodeResourcesFit", "args": {"ignoredResources": ["acme.io/fgpa"]}}
    pod = a_pod_asking("mine", 1, "acme.io/fgpa", nodeSelector={"pool": "a"})
    found = answer(*first_attempts({"profiles": [{"pluginConfig": [fit]}]}, offering("acme.io/fpga"), pod))
    assert found.because.kind == "label"


@pytest.mark.parametrize(("has_message", "want"), [(True, "does not exist"), (False, "is not in the files")])
def test_an_export_without_classes_shows_a_missing_one_only_in_the_message(has_message, want):
    world, pod = first_attempts({}, NODE, *TYPOS["DeviceClass"][2:])
    snapshot = world.snapshot()
    objects = [each for each in snapshot.objects if each["kind"] != "DeviceClass"]
    if not has_message:
        objects = [{**each, "status": {}} if each["kind"] == "Pod" else each for each in objects]
    export = SimulatedCluster(replace(snapshot, objects=objects, version=None), world.effective)
    assert f'the DeviceClass "{TYPO}", which {want}' in answer(export, export.pod(pod.key)).cause


@pytest.mark.slow
@pytest.mark.parametrize(
    "objects",
    [
        (a_device_claim("gpu", device_class=TYPO), WITH_DEVICE),
        (with_alternatives("gpu.example.com", TYPO), WITH_DEVICE),
        (a_template("one-gpu", TYPO), FROM_TEMPLATE),
    ],
    ids=["claim", "alternative", "template"],
)
def test_a_remedy_corrects_a_misspelt_device_class(objects):
    world = world_of(NODE, CLASS, a_slice("worker-1", "gpu-0"), *objects)
    found = CopyAnswers(world, "copy", SearchOptions()).about_one(Named("Pod", "default", "mine"))
    assert found.remedy.startswith(f"What helps: correct the DeviceClass {TYPO} to gpu.example.com in the ")
    assert '/deviceClassName","value":"gpu.example.com"' in found.remedies[0].commands[0]


@pytest.mark.parametrize(
    ("created", "advice"),
    [("2026-01-01T00:00:00Z", "create the PersistentVolume again"), ("2025-06-01T00:00:00Z", "bring that node back")],
)
def test_only_an_old_volume_may_have_data_on_its_missing_node(created, advice):
    volume = merge_patch(a_volume("disk", "local", "gone"), {"metadata": {"uid": "v", "creationTimestamp": created}})
    found = answer(*first_attempts({}, NODE, volume, naming_volume("disk"), a_pod_with("mine", "data")))
    assert found.finding.advice.startswith(advice)


def test_an_idle_scheduler_is_recognized_by_the_name_of_its_pod():
    scheduler = replaced(a_pod("batch-scheduler", nodeName="worker-1"), ("metadata", "namespace"), "system")
    world, pod = first_attempts({}, NODE, scheduler, a_pod("mine", schedulerName="batch"))
    assert "seems to run as system/batch-scheduler" in answer(world, pod).cause
    assert "system" not in by_leader(world, pod, viewer=Viewer(lambda namespace: namespace == "default")).summary
