"""Which pods need which stale kind."""

import msgspec
import pytest
from msgspec.structs import replace
from testkit.drivers.scheduler_core import DEFAULT, parts_with
from testkit.fakes.plugins import Permit

from berth.api.groups import GROUP_LABEL
from berth.api.meta import OwnerReference
from berth.api.pod import Affinity, PersistentVolumeClaimVolumeSource, PodResourceClaim, Volume
from berth.api.volcano import GROUP_ANNOTATIONS
from berth.core.cluster.jobs import group_kinds
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.core.cluster.stores import kinds
from berth.core.cluster.stores.quota_kinds import ELASTIC_QUOTA, VOLCANO_QUEUE
from berth.core.extending.watches import watch_kind
from berth.testing.builders import a_node, a_pod

LICENCES = watch_kind("example.com/v1", "licences")
CONFIG_MAPS = watch_kind("v1", "configmaps")
OWNER = {"apiVersion": "batch/v1", "kind": "Job", "name": "j", "uid": "j", "controller": True}
TEAM = {"matchLabels": {"team": "a"}}


def anti_affinity(**fields):
    term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "web"}}, **fields}
    terms = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    return {"affinity": msgspec.convert({"podAntiAffinity": terms}, Affinity)}


PODS = {
    "plain": a_pod(),
    "critical": a_pod(priority=SYSTEM_CRITICAL),
    "other profile": a_pod(spec={"scheduler_name": "other"}),
    "labelled": a_pod(labels={"app": "web"}),
    "volume": a_pod(
        spec={"volumes": (Volume(persistent_volume_claim=PersistentVolumeClaimVolumeSource(claim_name="c")),)}
    ),
    "token": a_pod(spec={"volumes": (Volume(name="token"),)}),
    "claim": a_pod(spec={"resource_claims": (PodResourceClaim(name="c"),)}),
    "gpu": a_pod(requests={"example.com/gpu": "1"}),
    "affinity": a_pod(spec=anti_affinity()),
    "affinity across namespaces": a_pod(spec=anti_affinity(namespaceSelector=TEAM)),
    "of a Job": a_pod(metadata={"owner_references": (msgspec.convert(OWNER, OwnerReference),)}),
    "member": a_pod(group="g"),
    "coscheduled": a_pod(labels={GROUP_LABEL: "g"}),
    "Volcano's": a_pod(annotations={GROUP_ANNOTATIONS[0]: "g"}),
}
OF_THE_PROFILE = PODS.keys() - {"other profile"}
HELD = {
    kinds.NODE: PODS.keys(),
    kinds.POD: PODS.keys(),
    kinds.PERSISTENT_VOLUME: {"volume"},
    kinds.CSI_NODE: {"volume"},
    kinds.RESOURCE_SLICE: {"claim"},
    replace(kinds.DEVICE_TAINT_RULE, group_version="resource.k8s.io/v1beta2"): {"claim"},
    kinds.DEVICE_CLASS: {"claim", "gpu"},
    kinds.STORAGE_CLASS: {"volume"},
    kinds.CSI_STORAGE_CAPACITY: {"volume"},
    kinds.SERVICE: set(),
    kinds.NAMESPACE: {"affinity across namespaces"},
    kinds.POD_DISRUPTION_BUDGET: set(),
    kinds.REPLICA_SET: set(),
    group_kinds.JOB: set(),
    group_kinds.POD_GROUP: {"member"},
    group_kinds.CUSTOM_POD_GROUP: {"coscheduled"},
    group_kinds.VOLCANO_POD_GROUP: {"Volcano's"},
    ELASTIC_QUOTA: OF_THE_PROFILE - {"critical"},
    VOLCANO_QUEUE: OF_THE_PROFILE - {"critical"},
    LICENCES: OF_THE_PROFILE - {"critical"},
    CONFIG_MAPS: OF_THE_PROFILE,
}


class Watcher(Permit):
    def kinds(self):
        return tuple(HELD)


def a_core():
    return parts_with({DEFAULT: [Watcher("Watcher")], "other": []})


def stale(kind, parts=None):
    found = (parts or a_core()).queue.stale
    found.replace([kind], 0.0)
    return found


@pytest.mark.parametrize("kind", HELD, ids=lambda kind: kind.name)
def test_a_stale_kind_holds_exactly_the_pods_that_need_it(kind):
    found = stale(kind)
    assert {name for name, pod in PODS.items() if found.needed_by([PodInfo(pod)])} == HELD[kind]


@pytest.mark.parametrize(("fields", "held"), [({}, set()), ({"namespaceSelector": TEAM}, {"labelled"})])
def test_namespaces_hold_the_pods_that_a_running_pod_may_repel_by_their_labels(fields, held):
    core = a_core()
    core.cluster.set_node(a_node())
    core.cluster.add_pod(a_pod("running", on="n1", spec=anti_affinity(**fields)))
    found = stale(kinds.NAMESPACE, core)
    assert {name for name in ("plain", "labelled") if found.needed_by([PodInfo(PODS[name])])} == held


@pytest.mark.parametrize("kind", [kinds.STORAGE_CLASS, kinds.CSI_STORAGE_CAPACITY], ids=lambda kind: kind.name)
def test_a_database_with_a_bound_claim_needs_no_kind_that_only_provisioning_reads(kind):
    core = a_core()
    claim = {"metadata": {"name": "c", "namespace": "default"}, "spec": {"volumeName": "pv"}}
    core.cluster.objects.put(kinds.PERSISTENT_VOLUME_CLAIM, msgspec.convert(claim, kinds.PERSISTENT_VOLUME_CLAIM.type))
    assert not stale(kind, core).needed_by([PodInfo(PODS["volume"])])


EVICTIONS = {
    "budgets hold every eviction": (kinds.POD_DISRUPTION_BUDGET, "critical", "plain", True),
    "PodGroups hold the eviction of a member": (group_kinds.CUSTOM_POD_GROUP, "plain", "coscheduled", True),
    "PodGroups hold no eviction of another pod": (group_kinds.CUSTOM_POD_GROUP, "plain", "plain", False),
    "a critical pod evicts without custom resources": (group_kinds.CUSTOM_POD_GROUP, "critical", "coscheduled", False),
    "the volumes of a victim do not matter": (kinds.PERSISTENT_VOLUME, "plain", "volume", False),
}


@pytest.mark.parametrize(("kind", "preemptor", "victim", "is_held"), EVICTIONS.values(), ids=EVICTIONS.keys())
def test_an_eviction_needs_the_kinds_that_protect_its_victims(kind, preemptor, victim, is_held):
    assert bool(stale(kind).needed_by([PodInfo(PODS[preemptor])], [PodInfo(PODS[victim])])) == is_held
