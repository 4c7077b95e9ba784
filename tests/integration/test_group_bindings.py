"""The bindings, reports and claims of pod groups on a real API server."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from testkit.live.device_claims import a_device_claim, a_device_class, a_slice, claims, devices, given, users
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import (
    COSCHEDULING_PROFILE,
    BuiltInGroups,
    CustomGroups,
    GroupForm,
    install_crd,
    members,
    refusal_of_bindings,
)
from testkit.live.scene import ALONE, Scene
from testkit.servers.client import PODS, ApiError, object_path
from testkit.servers.scheduler import SHORT_LEASE

pytestmark = pytest.mark.real

LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/groups"
BOTH_FORMS = {**ALONE, "profiles": [COSCHEDULING_PROFILE]}
SLOW = {"qps": 6, "burst": 1}


@pytest.fixture
def scene(group_scene: Scene) -> Scene:
    return group_scene


@pytest.fixture
def custom(scene: Scene) -> Iterator[CustomGroups]:
    install_crd(scene.api)
    yield CustomGroups()
    scene.api.wipe([CustomGroups.path])


def wait_until_marked(scene: Scene, built_in: BuiltInGroups) -> None:
    def conditions() -> list[tuple[str, str, str]]:
        found = scene.api.get(f"{built_in.path}/g")["status"].get("conditions", [])
        return [(each["type"], each["status"], each["message"]) for each in found]

    scene.until("the condition is True", lambda: conditions() == [(built_in.condition_type, "True", "")])


def test_kubectl_describe_says_what_is_missing_in_both_forms(
    scene: Scene, built_in: BuiltInGroups, custom: CustomGroups, envtest_assets: Path, tmp_path: Path
) -> None:
    forms: dict[str, GroupForm] = {"g": built_in, "c": custom}
    kubectl = [envtest_assets / "kubectl", f"--kubeconfig={scene.cluster.kubeconfig}", f"--cache-dir={tmp_path}"]

    def described() -> Iterator[str]:
        for name, form in forms.items():
            command = [*kubectl, "describe", f"podgroups.{form.api_version.partition('/')[0]}", name]
            yield subprocess.run(list(map(str, command)), capture_output=True, text=True, check=True).stdout

    def wait_for(text: str) -> None:
        scene.until(text, lambda: all(text in each for each in described()))

    scene.create(a_node("n1", cpu="2"))
    scene.start_scheduler(built_in.gates_flag(), config=BOTH_FORMS)
    for name, form in forms.items():
        scene.create(form.group(name, 3), *members(form, name, 2, cpu="1"))
    wait_for("2 of 3 members exist")
    scene.create(*(form.join(a_pod(f"{name}-2", cpu="1"), name) for name, form in forms.items()))
    wait_for("needs 1 cpu")
    scene.create(a_node("n2", cpu="4"))
    wait_for("3 members are bound")
    wait_until_marked(scene, built_in)


def test_a_partly_bound_group_is_evicted_on_request(scene: Scene, custom: CustomGroups) -> None:
    def is_refused() -> bool:
        binding = {"metadata": {"name": "half-1"}, "target": {"name": "n1"}}
        try:
            scene.api.post(f"{PODS}/half-1/binding", binding, {"dryRun": "All"})
        except ApiError as fault:
            return "may not run" in str(fault)
        return False

    group = custom.group("half", 2, scheduleTimeoutSeconds=1)
    group["metadata"]["annotations"] = {"berth.dev/partly-bound": "Evict"}
    policy = scene.create(*refusal_of_bindings("half-1"))
    group, *_ = scene.create(group, a_node("n1"), *members(custom, "half", 2))
    scene.until("the policy is in force", is_refused)
    scene.start_scheduler(config=BOTH_FORMS)
    assert scene.event("PartlyBound", group)["note"] == "only 1 of 2 members were bound, so they are evicted"
    assert "deletionTimestamp" in scene.pod("half-0")["metadata"]
    assert any("may not run" in each["note"] for each in scene.events("FailedScheduling", group))
    for each in policy:
        scene.api.delete(object_path(each))


def test_a_gang_is_completed_across_a_lost_lease_and_a_stop(scene: Scene, built_in: BuiltInGroups) -> None:
    """The second scheduler needs longer for the rest than a stop waits for single pods."""
    election = {"leaderElection": {"leaderElect": True, "resourceName": "groups", **SHORT_LEASE}}
    scene.create(a_node("n1", cpu="40"), built_in.group("g", 40), *members(built_in, "g", 40, cpu="1"))
    first = scene.start_scheduler(built_in.gates_flag(), config=election, connection={"qps": 1, "burst": 1})
    scene.until("a first binding", scene.placements)
    scene.api.patch(LEASE, {"spec": {"holderIdentity": "another", "leaseDurationSeconds": 600}})
    first.wait_ended()
    before = len(scene.placements())
    assert before < 40
    scene.create(a_pod("a-rival", cpu="1"))
    second = scene.start_scheduler(built_in.gates_flag(), connection=SLOW)
    scene.until("further bindings", lambda: len(scene.placements()) > before + 1)
    second.terminate()
    assert scene.pending() == {"a-rival"}


def test_members_share_claims(scene: Scene, built_in: BuiltInGroups) -> None:
    of_group, of_pods = ({"name": name, "resourceClaimName": name} for name in ("of-group", "of-pods"))
    pods = members(built_in, "g", 20, resourceClaims=[of_group, of_pods])
    names = sorted(pod["metadata"]["name"] for pod in pods)
    with devices(scene, a_device_class(), a_slice("n1", "a", "b"), a_slice("n2", "a", "b")):
        scene.create(a_node("n1"), a_node("n2"), a_device_claim("of-group"), a_device_claim("of-pods"))
        group, *_ = scene.create(built_in.group("g", 20, resourceClaims=[of_group]), *pods)
        scene.start_scheduler(built_in.gates_flag("DRAWorkloadResourceClaims"))
        (node,) = set(scene.bound(*names).values())
        written = claims(scene)
        assert sorted(device for each in written.values() for device in given(each)) == [f"{node}/a", f"{node}/b"]
        assert users(written["of-pods"]) == names
        assert written["of-group"]["status"]["reservedFor"] == [
            {"apiGroup": "scheduling.k8s.io", "resource": "podgroups", "name": "g", "uid": group["metadata"]["uid"]}
        ]
        assert not [each for each in scene.events("FailedScheduling", group) if "was not bound" in each["note"]]
