"""The readers of Volcano's Queues and of ElasticQuotas."""

import msgspec
import pytest
from testkit.builders.objects import a_cluster
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_quota

from berth.api.quotas import ElasticQuota
from berth.api.volcano import VolcanoPodGroup, VolcanoQueue
from berth.core.batch.quotas.queue_readers import READERS, VolcanoReader
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.stores.quota_kinds import ELASTIC_QUOTA
from berth.testing.builders import a_node, a_pod

FORM = VolcanoGroups()
VOLCANO = VolcanoReader()
NAMESPACES = "berth.dev/namespaces"
RUN_TIME = "berth.dev/min-run-time"
ELASTIC = READERS["ElasticQuota"]
CLASS = "gpu.deviceclass.resource.k8s.io/devices"


def read(queue):
    return VOLCANO.read(msgspec.convert(queue, VolcanoQueue), strict=False)


def test_all_fields_that_have_an_effect():
    amounts = {"deserved": {"cpu": 4}, "capability": {"cpu": "8"}, "guarantee": {"resource": {"cpu": "500m"}}}
    notes = {NAMESPACES: "a, b,", RUN_TIME: "1m30s"}
    queue = FORM.queue("team", notes, parent="lab", weight=3, reclaimable=False, dequeueStrategy="traverse", **amounts)
    spec = read({**queue, "status": {"state": "Closing"}})
    assert (spec.guarantee, spec.limit, spec.reserved) == ({"cpu": 4000}, {"cpu": 8000}, {"cpu": 500})
    assert (spec.parent, spec.weight, spec.namespaces, spec.min_run_s) == ("lab", 3, {"a", "b"}, 90)
    assert (spec.is_closed, spec.is_reclaimable, spec.faults) == (True, False, ())


def test_the_queue_root_is_the_root_of_the_tree():
    assert read(FORM.queue("root", capability={"cpu": 1})) is None
    spec = read(FORM.queue("default", parent="root"))
    assert (spec.parent, spec.weight, spec.namespaces) == ("", 1, None)
    assert (spec.is_closed, spec.is_reclaimable) == (False, True)


FAULTS = {
    "a bad limit": ({}, {"capability": {"cpu": "x"}}, "spec.capability[cpu]: 'x' must be", {"limit": {"cpu": 0}}),
    "a reserve above the limit": (
        {},
        {"capability": {"cpu": 1}, "guarantee": {"resource": {"cpu": 2}}},
        "spec.guarantee.resource[cpu]: '2' must not be above",
        {"reserved": {"cpu": 1000}},
    ),
    "no weight": ({}, {"weight": 0}, "spec.weight: '0' must be at least 1", {"weight": 1}),
    "a pattern for namespaces": ({NAMESPACES: "team-*"}, {}, "'team-*' must be the name", {"namespaces": set()}),
    "a time without a unit": ({RUN_TIME: "10"}, {}, "min-run-time]: '10' must be a duration", {"min_run_s": 0}),
    "a negative time": ({RUN_TIME: "-1s"}, {}, "'-1s' must not be negative", {"min_run_s": 0}),
    "a priority": ({}, {"priority": 5}, "spec.priority: '5' is not supported", {}),
    "a strict order": ({}, {"dequeueStrategy": "fifo"}, "spec.dequeueStrategy: 'fifo' is not supported", {}),
    "groups of nodes": ({}, {"affinity": {"nodeGroupAffinity": {}}}, "spec.affinity: ", {}),
}


@pytest.mark.parametrize(("annotations", "fields", "message", "outcome"), FAULTS.values(), ids=FAULTS)
def test_a_bad_or_dropped_field_is_named(annotations, fields, message, outcome):
    spec = read(FORM.queue("team", annotations, **fields))
    (fault,) = spec.faults
    assert message in fault.message
    assert {name: getattr(spec, name) for name in outcome} == outcome


LEAVES = {
    "the group comes first": ("a", "b", "berth", "a"),
    "a group without a queue": ("", "", "berth", "default"),
    "the annotation": (None, "b", "berth", "b"),
    "a plain pod for Volcano": (None, "", "volcano", "default"),
    "any other pod": (None, "", "berth", ""),
}


@pytest.mark.parametrize(("of_group", "of_pod", "scheduler", "leaf"), LEAVES.values(), ids=LEAVES)
def test_the_queue_of_a_pod(of_group, of_pod, scheduler, leaf):
    pod = a_pod(annotations={"scheduling.volcano.sh/queue-name": of_pod})
    pod = msgspec.structs.replace(pod, spec=msgspec.structs.replace(pod.spec, scheduler_name=scheduler))
    group = None if of_group is None else msgspec.convert(FORM.group("g", 1, queue=of_group), VolcanoPodGroup)
    assert VOLCANO.leaf_of(pod, group) == leaf


def quota(namespace="a", name="quota", created="2026-01-01T00:00:00Z", status=None, **spec):
    obj = a_quota(namespace, name=name) | {"spec": spec, "status": status or {}}
    obj["metadata"]["creationTimestamp"] = created
    return msgspec.convert(obj, ElasticQuota)


def a_team_cluster(*quotas, strict=False):
    cluster = a_cluster([a_node("n", cpu="16")], [a_pod("old", namespace="a", cpu="3", on="n")])
    quotas_of(cluster).switch(ELASTIC, strict=strict)
    for each in quotas:
        cluster.objects.put(ELASTIC_QUOTA, each)
    return cluster


def asks(cluster, namespace="a", **fields):
    return quotas_of(cluster).unit_of([cluster.info(a_pod(namespace=namespace, **fields))])


SPECS = {
    "numbers and texts": ({"min": {"cpu": "500m", GPU: 2}, "max": {GPU: "4"}}, {"cpu": 500, GPU: 2}, {GPU: 4}, []),
    "no lists": ({}, {}, {}, []),
    "both names of a class": (
        {"min": {CLASS: 1}, "max": {"deviceclass.resource.kubernetes.io/gpu": 2}},
        {CLASS: 1},
        {CLASS: 2},
        [],
    ),
    "beyond 64 bits": ({"max": {"cpu": "1e30"}}, {}, {"cpu": 2**63 - 1}, []),
    "min above max": (
        {"min": {GPU: 8}, "max": {GPU: 4}},
        {GPU: 4},
        {GPU: 4},
        [f"spec.min[{GPU}]: '8' must not be above the limit; it counts as 4"],
    ),
    "a bad min guarantees nothing": (
        {"min": {"memory": "4GB", "cpu": 1}},
        {"cpu": 1000},
        {},
        ["spec.min[memory]: '4GB' must be a quantity such as 500m, 2 or 4Gi; it is ignored"],
    ),
    "a bad max allows nothing, but leaves the guarantee": (
        {"min": {"cpu": 1}, "max": {"cpu": -1, "memory": None}},
        {"cpu": 1000},
        {"cpu": 0, "memory": 0},
        [
            "spec.max[cpu]: '-1' must not be negative; it counts as 0",
            "spec.max[memory]: 'None' must be a quantity such as 500m, 2 or 4Gi; it counts as 0",
        ],
    ),
    "a name of ResourceQuota": (
        {"max": {f"requests.{GPU}": 1}},
        {},
        {},
        [f"spec.max: 'requests.{GPU}' is no resource that a pod can request; it is ignored"],
    ),
}


@pytest.mark.parametrize(("spec", "guarantee", "limit", "faults"), SPECS.values(), ids=SPECS)
def test_reading(spec, guarantee, limit, faults):
    read = ELASTIC.read(quota(**spec), strict=False)
    assert (read.name, read.guarantee, read.limit) == ("a", guarantee, limit)
    assert [each.message for each in read.faults] == faults
    assert {(each.source.kind, each.source.name) for each in read.faults} <= {("ElasticQuota", "quota")}


def test_the_errors_of_a_huge_object_are_few_and_short():
    faults = ELASTIC.read(quota(min={f"a.io/r{n}": "x" * 5000 for n in range(500)}), strict=False).faults
    assert len(faults) == 16
    assert max(len(each.message) for each in faults) < 400


def test_the_oldest_quota_of_a_namespace_counts_until_it_is_deleted():
    newer = quota(name="extra", created="2026-02-01T00:00:00Z", max={"cpu": 9})
    cluster = a_team_cluster(newer, quota(max={"cpu": 4}))
    assert quotas_of(cluster).get("a").spec.limit == {"cpu": 4000}
    (fault,) = quotas_of(cluster).faults()
    assert fault.source.name == "extra"
    assert "'a' must have only one ElasticQuota; the oldest one, quota, counts" in fault.message
    cluster.objects.remove(ELASTIC_QUOTA, "quota", "a")
    assert quotas_of(cluster).get("a").spec.limit == {"cpu": 9000}
    assert quotas_of(cluster).get("a").use.amounts["cpu"] == 3000
    assert quotas_of(cluster).faults() == []


def test_an_error_is_reported_once_and_a_new_status_changes_nothing():
    cluster = a_team_cluster(quota(min={"cpu": "x"}))
    seen = []
    quotas_of(cluster).fault_changes.follow(lambda old, new: seen.append((bool(old), bool(new))))
    mark = quotas_of(cluster).mark()
    cluster.objects.put(ELASTIC_QUOTA, quota(min={"cpu": "x"}, status={"used": {"cpu": "3"}}))
    assert quotas_of(cluster).changed_since(mark) == []
    cluster.objects.put(ELASTIC_QUOTA, quota(min={"cpu": "x"}, max={"cpu": 5}))
    assert seen == [(False, True)]
    cluster.objects.put(ELASTIC_QUOTA, quota(min={"cpu": 1}))
    assert seen == [(False, True), (True, False)]


def test_strict_counts_what_a_list_leaves_out_as_zero_and_lends_only_guarantees():
    cluster = a_team_cluster(quota(min={"cpu": 2}, max={"cpu": 8, "pods": 1}), quota("b", min={"cpu": 2}), strict=True)
    quotas = quotas_of(cluster)
    assert quotas.limits.over_limit(asks(cluster, cpu="1")) is None
    assert (
        quotas.limits.over_limit(asks(cluster, cpu="1", memory="1Gi")).numbers
        == "0 of 0 memory in use, 1Gi more requested"
    )
    assert quotas.limits.over_total(asks(cluster, cpu="1")) is None
    assert quotas.limits.over_total(asks(cluster, "b", cpu="2")).numbers == "3 of 4 cpu in use, 2 more requested"
    assert quotas.limits.over_total(asks(cluster, "b", cpu="2"), without=["uid-of-a-old"]) is None
    assert not quotas.guarantees.is_within_guarantee(asks(cluster, "b", cpu="1", memory="1Gi"))
    quotas.switch(ELASTIC, strict=False)
    assert quotas.limits.over_total(asks(cluster, "b", cpu="2")) is None
    assert quotas.guarantees.is_within_guarantee(asks(cluster, "b", cpu="1", memory="1Gi"))
    assert (
        quotas.limits.over_limit(asks(cluster, cpu="1", memory="1Gi")).numbers == "1 of 1 pods in use, 1 more requested"
    )
