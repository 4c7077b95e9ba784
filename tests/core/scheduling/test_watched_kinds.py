"""Each kind that a filter reads can requeue the pods that it has rejected."""

import pytest
from testkit.builders.config import decoded, names, with_profile
from testkit.drivers.core_driver import parts_of
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.device_claims import DRIVER, a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.kueue import KUEUE_PROFILE, a_kueue_workload, admission, admitted_pod
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups, CustomGroups, VolcanoGroups, members

from berth import contrib
from berth.api.json_objects import merge_patch
from berth.core.config.options import RunOptions
from berth.core.framework.interface import Lookups
from berth.core.framework.protocol_check import implements
from berth.core.queueing.queueing_hints import collect_hints
from berth.core.registry import IN_TREE
from berth.tools.configs.plugin_sources import find_plugins

BACKOFF_S = 10
MINIMUM = "scheduling.volcano.sh/group-min-member"
VOLCANO = VolcanoGroups()


def a_profile(*plugins, **args):
    config = [{"name": name, "args": each} for name, each in args.items()]
    return {"plugins": {"multiPoint": {"enabled": names(*plugins)}}, "pluginConfig": config}


ELASTIC = a_profile("CapacityScheduling")
QUEUES = a_profile("CapacityScheduling", "VolcanoGangs", CapacityScheduling={"queuesFrom": "Volcano"})
PROFILES = [
    ELASTIC,
    QUEUES,
    COSCHEDULING_PROFILE,
    KUEUE_PROFILE,
    a_profile("NetworkTopology", "NodeResourceTopologyMatch", "DevicePacking"),
]

# kube-scheduler has these gaps too. Such pods are tried again after five minutes.
AS_KUBE_SCHEDULER = {
    ("InterPodAffinity", "Namespace"): "a namespace gets the label of a namespaceSelector",
    ("NodeVolumeLimits", "CSIDriver"): "a driver stops demanding that it is installed on the node",
    ("NodeVolumeLimits", "PersistentVolume"): "a volume appears that a bound claim names",
    ("NodeVolumeLimits", "StorageClass"): "a class is replaced by one of another driver",
    **dict.fromkeys(
        (("PodTopologySpread", kind) for kind in ("Service", "ReplicationController", "ReplicaSet", "StatefulSet")),
        "the selector for a profile's default constraints changes",
    ),
}
REJECT_NO_POD = {
    ("CapacityScheduling", "Job"): "its start time orders the pending pods",
    ("CapacityScheduling", "PodDisruptionBudget"): "budgets choose among victims",
    ("CapacityScheduling", "PriorityClass/optional"): "the default priority matters only while queues are stale",
    ("DefaultPreemption", "PodDisruptionBudget"): "budgets choose among victims",
    ("NetworkTopology", "Job"): "its size chooses among racks",
}


def an_object(api_version, kind, name, **fields):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}


def in_default(obj):
    return merge_patch(obj, {"metadata": {"namespace": "default"}})


def a_group_that_shrinks(form, profile):
    return profile, [form.group("g", 2), *members(form, "g", 2, cpu="3")], [form.group("g", 1)]


def a_member_that_succeeds():
    """The first member has run before Berth started, and its end is seen late."""
    owner = {"apiVersion": "example.com/v1", "kind": "Training", "name": "g", "uid": "owner", "controller": True}
    first, second = (merge_patch(pod, {"metadata": {"ownerReferences": [owner]}}) for pod in members(VOLCANO, "g", 2))
    ended = merge_patch(first, {"spec": {"nodeName": "n"}, "status": {"phase": "Succeeded"}})
    return QUEUES, [VOLCANO.group("g", 2), second], [ended]


def a_class_that_may_preempt():
    group = VOLCANO.group("g", 1, priorityClassName="high")
    running = VOLCANO.join(a_pod("old", cpu="4", nodeName="n"), "old")
    objects = [VOLCANO.queue("default"), VOLCANO.group("old", 1), running, group, *members(VOLCANO, "g", 1, cpu="4")]
    return QUEUES, objects, [an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=100)]


def a_quota(cpu):
    return in_default(an_object("scheduling.x-k8s.io/v1alpha1", "ElasticQuota", "q", spec={"max": {"cpu": cpu}}))


def a_workload(count):
    return a_kueue_workload("w", {"main": count}, **admission({"main": count}))


def a_tree_that_shrinks():
    form = BuiltInGroups("1.37")

    def root(count):
        spec = {"schedulingPolicy": {"gang": {"minGroupCount": count}}}
        return in_default(an_object(form.composite_api_version, "CompositePodGroup", "root", spec=spec))

    leaves = [form.group(name, 1, parentCompositePodGroupName="root") for name in "gh"]
    return ELASTIC, [root(2), *leaves, *members(form, "g", 1, cpu="3"), *members(form, "h", 1, cpu="3")], [root(1)]


# These kinds wake pods through the code for groups or quotas, without a queueing hint. Each has a profile, the objects
# with which a pod waits, and the objects that help it.
WITHOUT_HINTS = {
    "PodGroup": a_group_that_shrinks(BuiltInGroups("1.37"), ELASTIC),
    "PodGroup.scheduling.x-k8s.io": a_group_that_shrinks(CustomGroups(), COSCHEDULING_PROFILE),
    "PodGroup.scheduling.volcano.sh": a_group_that_shrinks(VOLCANO, QUEUES),
    "CompositePodGroup": a_tree_that_shrinks(),
    "SucceededPod": a_member_that_succeeds(),
    "PriorityClass": a_class_that_may_preempt(),
    "Workload.kueue.x-k8s.io": (KUEUE_PROFILE, [a_workload(2), admitted_pod(a_pod("web"), "w")], [a_workload(1)]),
    "ElasticQuota.scheduling.x-k8s.io": (ELASTIC, [a_quota("1"), a_pod("web", cpu="2")], [a_quota("2")]),
    "Queue.scheduling.volcano.sh": (
        QUEUES,
        [VOLCANO.queue("default", capability={"cpu": "1"}), VOLCANO.group("g", 1), *members(VOLCANO, "g", 1, cpu="2")],
        [VOLCANO.queue("default", capability={"cpu": "2"})],
    ),
}


def kinds_without_hints(profile):
    """The kinds that a profile watches, each with the plugin that can reject pods and has no hint for it."""
    gates = dict.fromkeys(BuiltInGroups("1.37").gates("CompositePodGroup", "TopologyAwareWorkloadScheduling"), True)
    registry = {**IN_TREE, **find_plugins(RunOptions(), contrib.PLUGINS)}
    parts = parts_of(decoded(with_profile(**profile), gates=gates), gates=gates, registry=registry)
    found = {("", kind.name) for kind in parts.cluster.groups.kinds}
    for plugin in parts.profiles.plugins_in_use():
        hinted = {each.event.resource for _, each in collect_hints([plugin], parts.features.behaviours)}
        if hinted and implements(plugin, Lookups):
            found.update((plugin.name, kind.name) for kind in plugin.kinds() if kind.event_resource not in hinted)
    return found


def test_each_watched_kind_has_a_hint_or_a_scene_or_is_a_known_exception():
    found = {pair for profile in PROFILES for pair in kinds_without_hints(profile)}
    assert {pair for pair in found if pair[1] not in WITHOUT_HINTS} == {*AS_KUBE_SCHEDULER, *REJECT_NO_POD}
    assert {kind for _, kind in found} >= WITHOUT_HINTS.keys()


def waiting(profile, *objects):
    simulation = GroupSimulation("1.37", "CompositePodGroup", "TopologyAwareWorkloadScheduling", **profile)
    simulation.put(a_node("n"), *objects)
    simulation.run(2 * BACKOFF_S)
    assert not has_acted(simulation)
    return simulation


def has_acted(simulation):
    simulation.run(BACKOFF_S)
    return bool(simulation.binding_requests or simulation.evicted)


@pytest.mark.parametrize(("profile", "objects", "helping"), WITHOUT_HINTS.values(), ids=WITHOUT_HINTS)
def test_a_kind_without_hints_wakes_its_pods(profile, objects, helping):
    simulation = waiting(profile, *objects)
    simulation.put(*helping)
    assert has_acted(simulation)


RULE = an_object(
    "resource.k8s.io/v1",
    "DeviceTaintRule",
    "repair",
    spec={"deviceSelector": {"driver": DRIVER}, "taint": {"key": "repair", "effect": "NoSchedule"}},
)
UNTAINTING = {
    "deleted": lambda it: it.delete(RULE),
    "narrowed": lambda it: it.put(merge_patch(RULE, {"spec": {"deviceSelector": {"device": "another"}}})),
    "without an effect": lambda it: it.put(merge_patch(RULE, {"spec": {"taint": {"effect": "None"}}})),
}


def with_tainted_devices(count=1):
    pods = [a_pod_with(f"web-{number}", f"claim-{number}") for number in range(count)]
    gang = [VOLCANO.queue("default"), VOLCANO.group("g", count), *(VOLCANO.join(pod, "g") for pod in pods)]
    claims = [a_device_claim(f"claim-{number}") for number in range(count)]
    devices = [a_device_class(), a_slice("n", "gpu-0", "gpu-1"), RULE, *claims]
    return waiting(QUEUES, *devices, *(gang if count > 1 else pods))


@pytest.mark.parametrize("count", [1, 2], ids=["a pod", "a gang in a queue"])
@pytest.mark.parametrize("change", UNTAINTING.values(), ids=UNTAINTING)
def test_the_end_of_a_device_taint_rule_wakes(count, change):
    simulation = with_tainted_devices(count)
    change(simulation)
    assert has_acted(simulation)


def test_a_new_label_of_a_device_taint_rule_wakes_no_pod():
    simulation = with_tainted_devices()
    cycles = simulation.cycles
    simulation.put(merge_patch(RULE, {"metadata": {"labels": {"ticket": "7"}}}))
    assert (has_acted(simulation), simulation.cycles) == (False, cycles)


def with_owner(kind):
    """A pod that waits for the PodGroup of its owner, and that owner."""
    api_version = "batch/v1" if kind == "Job" else "apps/v1"
    meta = {"namespace": "default", "uid": "owner", "annotations": {MINIMUM: "2"}}
    owner = merge_patch(an_object(api_version, kind, "train"), {"metadata": meta})
    reference = {"apiVersion": api_version, "kind": kind, "name": "train", "uid": "owner", "controller": True}
    return waiting(QUEUES, owner, merge_patch(a_pod("web"), {"metadata": {"ownerReferences": [reference]}})), owner


@pytest.mark.parametrize("kind", ["Job", "StatefulSet", "ReplicaSet", "DaemonSet"])
@pytest.mark.parametrize("is_deleted", [False, True], ids=["its minimum is 1", "it is deleted"])
def test_an_owner_that_stops_asking_for_a_gang_wakes_its_pods(kind, is_deleted):
    simulation, owner = with_owner(kind)
    if is_deleted:
        simulation.delete(owner)
    else:
        simulation.put(merge_patch(owner, {"metadata": {"annotations": {MINIMUM: "1"}}}))
    assert has_acted(simulation)


def test_other_changes_of_owners_wake_no_pod():
    simulation, owner = with_owner("Job")
    another = merge_patch(owner, {"metadata": {"name": "another", "uid": "another"}})
    cycles = simulation.cycles
    simulation.put(merge_patch(owner, {"metadata": {"labels": {"ticket": "7"}}}), another)
    simulation.delete(another)
    assert (has_acted(simulation), simulation.cycles) == (False, cycles)
