"""The memory of the core does not grow with the number of objects that have been deleted.

Each round creates objects of every watched kind under new names, and deletes them. The test then counts what the
scheduler refers to. If a new cache with a size limit fails the test, add its limit to `CACHE_LIMITS`.
"""

import gc
import logging
import sys
from datetime import UTC, datetime
from itertools import chain, pairwise

import pytest
from testkit.builders.config import names
from testkit.builders.network import a_hyper_node
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live import device_claims, volume_claims
from testkit.live.kueue import a_kueue_workload, admission, admitted_pod
from testkit.live.manifests import a_pod, a_taint, keep_apart_from
from testkit.live.pod_groups import BuiltInGroups, CustomGroups, VolcanoGroups
from testkit.live.quotas import a_gpu_node, a_quota, a_team_pod, in_namespace
from testkit.reachable import reachable_from
from testkit.worlds import a_budget, a_workload

from berth.api.json_objects import merge_patch, rfc3339
from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.cluster.stores.objects import Kind
from berth.testing import an_object
from berth.testing.world_api import key_of

HOST = "kubernetes.io/hostname"
QUEUE_NAME = "scheduling.volcano.sh/queue-name"
STORAGE = "storage.k8s.io/v1"
DISKS = volume_claims.DRIVER
BUILT_IN = BuiltInGroups()
CUSTOM = CustomGroups()
VOLCANO = VolcanoGroups()
DAY_S = 24 * 3600
ROUNDS = 5

# The test lowers these limits, so that the caches are full after one round. An eviction that leaves something behind
# then shows as a leak.
CACHE_LIMITS = (
    "cluster.table.placed_affinity_terms._CACHED_TARGETS",
    "cluster.table.pod_counts._COLUMNS",
    "plugins.dynamic_resources.allocator._MAX_CACHED",
    "search.nodes.equivalence_cache.CACHED_SIGNATURES",
    "search.nodes.equivalence_cache._LASTING_SCORES",
    "search.nodes.nominated_pods._CACHED_LISTS",
)
# These grow up to a limit and then shrink at once, so their size is never steady.
TRIMMED_IN_BULK = {"ChangeLog._rows", "CodedColumn.values", "CodedColumn._code_of", "Nominations._log"}


def with_meta(obj, **fields):
    return merge_patch(obj, {"metadata": fields})


def infrastructure(site):
    """Two nodes with 8 GPUs each, their drivers, and two tenants. Names begin with *site*, except for drivers."""
    nodes = [f"{site}-node-{number}" for number in range(2)]
    for node in nodes:
        made = a_gpu_node(node, labels={"rack": site, node: "true"}, taints=[a_taint("pool", node, "PreferNoSchedule")])
        yield merge_patch(made, {"status": {"images": [{"names": [f"{node}:1"], "sizeBytes": 10**9}]}})
        drivers = [{"name": DISKS, "nodeID": node, "allocatable": {"count": 8}}]
        yield an_object(STORAGE, "CSINode", node, spec={"drivers": drivers})
        yield device_claims.a_slice(node, f"{node}-device-0", f"{node}-device-1")
    yield a_hyper_node(site, 1, "Node", *nodes)
    yield an_object(STORAGE, "CSIDriver", DISKS, spec={"storageCapacity": True})
    yield volume_claims.a_class(site)
    room = {"storageClassName": site, "capacity": "1Ti", "nodeTopology": {"matchLabels": {"rack": site}}}
    yield an_object(STORAGE, "CSIStorageCapacity", site, namespace=f"{site}-a", **room)
    yield device_claims.a_device_class(site)
    yield an_object("scheduling.k8s.io/v1", "PriorityClass", site, value=10)
    for tenant, guarantee, limit in ((f"{site}-a", 12, 16), (f"{site}-b", 4, 6)):
        yield an_object("v1", "Namespace", tenant, metadata={"labels": {"team": tenant}})
        yield a_quota(tenant, guarantee, limit)
        yield VOLCANO.queue(
            tenant, deserved={"nvidia.com/gpu": str(guarantee)}, capability={"nvidia.com/gpu": str(limit)}
        )


def services(name):
    """A workload of each kind with a pod that fits, and pods that stay pending for various reasons."""
    yield an_object("v1", "Service", name, spec={"selector": {"app": f"{name}-replicaset"}})
    yield with_meta(a_budget(f"{name}-replicaset", minAvailable=1), name=name)
    for kind in ("ReplicaSet", "StatefulSet", "DaemonSet", "Job", "ReplicationController"):
        app = f"{name}-{kind.lower()}"
        owner = with_meta(a_workload(kind, app), uid=app)
        if kind == "ReplicationController":
            owner |= {"apiVersion": "v1", "spec": {"selector": {"app": app}}}
        yield owner
        yield owned_by(owner, a_pod(app, cpu="1", labels={"app": app}))
    spread = {"maxSkew": 1, "topologyKey": HOST, "whenUnsatisfiable": "DoNotSchedule"}
    spread["labelSelector"] = {"matchLabels": {"app": name}}
    rules = {"affinity": keep_apart_from(name, HOST), "topologySpreadConstraints": [spread]}
    for number in range(3):  # one more than there are nodes
        yield a_pod(f"{name}-apart-{number}", labels={"app": name}, host_port=80, **rules)
    yield a_pod(f"{name}-foreign", schedulerName=name)
    yield a_pod(f"{name}-gated", schedulingGates=[{"name": name}])
    yield a_pod(f"{name}-nowhere", nodeSelector={name: name})


def owned_by(owner, pod):
    reference = {key: owner[key] for key in ("apiVersion", "kind")} | {"controller": True}
    return with_meta(pod, ownerReferences=[reference | {key: owner["metadata"][key] for key in ("name", "uid")}])


def volumes(name, site, tenant):
    """Pods with a bound claim, with claims that wait for a volume and for a provisioner, and with a missing claim."""
    node = f"{site}-node-0"
    for each in ("bound", "static"):
        csi = {"driver": DISKS, "volumeHandle": f"{name}-{each}"}
        volume = volume_claims.a_volume(f"{name}-{each}", site, node, csi=csi)
        reference = {"name": f"{name}-bound", "namespace": tenant} if each == "bound" else None
        yield merge_patch(
            volume, {"spec": {"claimRef": reference}, "status": {"phase": "Bound" if reference else "Available"}}
        )
    bound = {"spec": {"volumeName": f"{name}-bound", "accessModes": ["ReadWriteOncePod"]}, "status": {"phase": "Bound"}}
    claim = merge_patch(volume_claims.a_claim(f"{name}-bound", site), bound)
    yield with_meta(claim, annotations={"pv.kubernetes.io/bind-completed": "yes"})
    yield volume_claims.a_claim(f"{name}-static", site)
    yield volume_claims.a_claim(f"{name}-dynamic", site, size="5Gi")
    attachment = {"attacher": DISKS, "nodeName": node, "source": {"persistentVolumeName": f"{name}-bound"}}
    yield an_object(STORAGE, "VolumeAttachment", name, spec=attachment)
    for each in ("bound", "static", "dynamic", "missing"):
        yield volume_claims.a_pod_with(f"{name}-volume-{each}", f"{name}-{each}")


def devices(name, site):
    rule = {"deviceSelector": {"device": f"{site}-node-0-device-0"}, "taint": {"key": name, "effect": "NoSchedule"}}
    yield an_object("resource.k8s.io/v1", "DeviceTaintRule", name, spec=rule)
    for each, count in (("fits", 1), ("large", 3)):
        yield device_claims.a_device_claim(f"{name}-{each}", count=count, device_class=site)
        yield device_claims.a_pod_with(f"{name}-device-{each}", f"{name}-{each}")


def gangs(name, tenant):
    """For each API, a gang that starts, one that does not fit, and one that lacks a member."""
    for each, minimum, cpu in (("fits", 2, "1"), ("large", 2, "100"), ("short", 3, "1")):
        for api, form, spec in (("k8s", BUILT_IN, {}), ("custom", CUSTOM, {}), ("volcano", VOLCANO, {"queue": tenant})):
            group = f"{name}-{api}-{each}"
            yield form.group(group, minimum, **spec)
            yield from (form.join(a_pod(f"{group}-{number}", cpu=cpu), group) for number in range(2))
        group = f"{name}-kueue-{each}"
        yield a_kueue_workload(group, {"main": minimum}, **admission({"main": minimum}))
        yield from (admitted_pod(a_pod(f"{group}-{number}", cpu=cpu), group) for number in range(2))
    policy = {"schedulingPolicy": {"gang": {"minGroupCount": 1}}}
    yield an_object(BUILT_IN.composite_api_version, "CompositePodGroup", name, namespace=tenant, spec=policy)
    yield BUILT_IN.group(f"{name}-leaf", 1, topology_key="rack", parentCompositePodGroupName=name)
    yield BUILT_IN.join(a_pod(f"{name}-leaf"), f"{name}-leaf")


def gpu_job(name, tenant, gpus, size=1, **fields):
    yield in_namespace(tenant, VOLCANO.group(name, size, queue=tenant))
    yield from (VOLCANO.join(a_team_pod(tenant, f"{name}-{number}", gpus, **fields), name) for number in range(size))


def waves(name, site):
    """The workloads of one round, in the order of their arrival. Every name begins with *name*."""
    a = f"{site}-a"
    b = f"{site}-b"
    mixed = [*services(name), *volumes(name, site, a), *devices(name, site), *gangs(name, a)]
    cluster_wide = ("PersistentVolume", "VolumeAttachment", "DeviceTaintRule")
    yield [each if each["kind"] in cluster_wide else in_namespace(a, each) for each in mixed]
    yield [*gpu_job(f"{name}-borrows", b, 1), *gpu_job(f"{name}-guaranteed", b, 4, priority=5)]
    # Two jobs may preempt the borrower, but its GPU would not bring them within the limit of 6.
    yield [
        *gpu_job(f"{name}-over-quota", b, 4, priority=3),
        with_meta(a_team_pod(b, f"{name}-over-quota", 3, priority=3), annotations={QUEUE_NAME: b}),
        *gpu_job(f"{name}-never", b, 7),
        in_namespace(a, a_pod(f"{name}-preempts", host_port=80, priority=9)),
    ]
    yield [*gpu_job(f"{name}-reclaims", a, 4, size=3)]
    yield [*gpu_job(f"{name}-starves", a, 4)]


def create(cluster, objects):
    now = rfc3339(datetime.fromtimestamp(cluster.now_s, UTC))
    cluster.put(*(with_meta(each, creationTimestamp=now) for each in objects))
    cluster.run(1)


def delete(cluster, objects):
    cluster.delete(*objects)
    cluster.run(1)


def skip(cluster, seconds):
    """Jump ahead in time, without the periodic syncs in between."""
    cluster.tick(seconds)
    cluster.run(1)


def run_workloads(cluster, name, site):
    """Create the workloads of one round, let them run or wait for some minutes, and return them."""
    workloads = list(waves(name, site))
    for wave in workloads:
        create(cluster, wave)
    victims = [pod for each, pod in cluster.listed("pods").items() if each in cluster.evicted]
    delete(cluster, victims)
    skip(cluster, 400)
    bound = {each.removeprefix(f"{name}-") for each in cluster.bound()}
    assert bound >= {"volume-bound", "device-fits", "preempts", "reclaims-0", "leaf", "kueue-fits-0", "custom-fits-0"}
    assert bound.isdisjoint({"borrows-0", "over-quota-0", "starves-0", "volcano-short-0", "k8s-large-0"})
    finishing = [pod for each, pod in cluster.listed("pods").items() if each.endswith(("-fits-0", "-job"))]
    cluster.put(*(merge_patch(pod, {"status": {"phase": "Succeeded"}}) for pod in finishing))
    cluster.run(1)
    return [each for wave in workloads for each in wave]


def a_cluster(queues_from, config):
    enabled = names("CapacityScheduling", "NetworkTopology", "VolcanoGangs", "Coscheduling", "KueueGangs")
    return GroupSimulation(
        "1.37",
        "CompositePodGroup",
        "TopologyAwareWorkloadScheduling",
        config=config,
        plugins={"multiPoint": {"enabled": enabled}, "queueSort": {"disabled": names("Coscheduling")}},
        pluginConfig=[{"name": "CapacityScheduling", "args": {"queuesFrom": queues_from}}],
    )


def test_the_rounds_have_an_object_of_each_kind():
    modules = [module for name, module in sys.modules.items() if name.startswith("berth.core.")]
    defined = {each.name for module in modules for each in vars(module).values() if isinstance(each, Kind)}
    watched = {POD, NODE, *a_cluster("Volcano", {}).scheduler.kinds, *a_cluster("ElasticQuota", {}).scheduler.kinds}
    keys = map(key_of, chain(infrastructure("site"), *waves("round", "site")))
    created = {(key.group_version, key.plural) for key in keys}
    covered = {kind.name for kind in watched if (kind.group_version, kind.plural) in created}
    assert covered == defined | {kind.name for kind in watched}


@pytest.fixture
def small_caches(monkeypatch):
    for limit in CACHE_LIMITS:
        monkeypatch.setattr(f"berth.core.{limit}", 2)


@pytest.fixture
def fast_collections():
    """Hide the objects of earlier tests from the garbage collector."""
    gc.freeze()
    yield
    gc.unfreeze()


@pytest.mark.slow
@pytest.mark.usefixtures("small_caches", "fast_collections")
@pytest.mark.parametrize(
    ("queues_from", "config", "deletes"),
    [
        pytest.param("Volcano", {}, "workloads", id="the nodes and tenants stay", marks=pytest.mark.slow),
        pytest.param("Volcano", {"autoscaler": {"clusterGrows": True}}, "workloads first", id="the workloads go first"),
        pytest.param("ElasticQuota", {}, "workloads last", id="the nodes and tenants go first", marks=pytest.mark.slow),
    ],
)
def test_memory_does_not_grow_with_deleted_objects(queues_from, config, deletes, caplog):
    cluster = a_cluster(queues_from, config)
    after = []
    for number in range(ROUNDS):
        site = "site" if deletes == "workloads" else f"site{number}"
        base = list(infrastructure(site))
        if not cluster.listed("nodes"):
            create(cluster, base)
        workloads = run_workloads(cluster, f"round{number}", site)
        orders = {"workloads": [workloads], "workloads first": [workloads, base], "workloads last": [base, workloads]}
        for objects in orders[deletes]:
            delete(cluster, objects)
        skip(cluster, 30 * DAY_S)  # fair sharing remembers past usage for days
        for log in (cluster.trace, cluster.requests, cluster.recorded):  # they refer to deleted pods
            log.clear()
        gc.collect()  # empties the weak containers
        after.append(reachable_from(cluster.scheduler, without=TRIMMED_IN_BULK))
    assert not [each.message for each in caplog.records if each.levelno >= logging.ERROR]
    # A free list grows in some rounds, until it covers the peak. A leak grows in all of them.
    sizes = {path: [each.sizes[holder] for each in after] for holder, path in after[-1].paths.items()}
    leaks = [f"{path}: {row}" for path, row in sizes.items() if all(old < new for old, new in pairwise(row))]
    assert not leaks, "\n".join(["these attributes grow with each round:", *leaks])
